package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// queuePause returns the pause that Asynq's tools have set for the queue of a lane, or nil. The newest heartbeat
// of the lane's relays decides, because a killed relay leaves an old report.
func (r *Report) queuePause(lane string) *store.Pause {
	var newest Process
	for _, process := range r.Processes {
		if process.Queue != nil && slices.Contains(process.Lanes, lane) && process.SeenAt.After(newest.SeenAt) {
			newest = process
		}
	}
	if newest.Queue == nil || newest.Queue.Paused == "" {
		return nil
	}
	return &store.Pause{
		Lane: lane, AsynqQueue: newest.Queue.Paused, Since: newest.Queue.PausedSince,
		By: "Asynq", Reason: "asynqmon, the asynq command or an Inspector has paused the queue in Redis",
	}
}

// addQueuePauses makes these pauses count like an operator's pause of the lane, unless the lane has one.
func (r *Report) addQueuePauses() {
	for _, lane := range r.directory.lanes() {
		pause := r.queuePause(lane)
		ofLane := func(other store.Pause) bool { return other.Lane == lane && other.Receiver == "" }
		if pause != nil && !slices.ContainsFunc(r.Pauses, ofLane) {
			pause.Since = clock.EarliestSet(pause.Since, r.At) // it is from the clock of the operator's computer
			r.Pauses = append(r.Pauses, *pause)
		}
	}
}

// queueResumeWait is longer than the time between two heartbeats.
const queueResumeWait = 15 * time.Second

// resumeQueue asks the relays to end Asynq's pause of a lane's queue, and waits for their report. It reports
// whether there was such a pause. A receiver stands for its lane only if it is a queue of an Outbox.
func resumeQueue(ctx context.Context, st store.Store, lane, receiver string, action Action) (ended bool, err error) {
	if receiver != "" && stored.AsynqQueue(receiver) == "" {
		return false, nil
	}
	now, err := readReport(ctx, st)
	if err != nil {
		return false, err
	}
	pause := now.queuePause(lane)
	if pause == nil || action.DryRun {
		return pause != nil, nil
	}
	request := &recorded{
		Action: "resume", Filter: paused{Lane: lane, Receiver: receiver},
		label: stored.TaskLabel(stored.ResumeRequest(lane, pause.Since)),
	}
	err = action.batch(ctx, st, func(context.Context, store.Store) (*recorded, error) { return request, nil })
	if err != nil {
		return false, err
	}
	for began := time.Now(); time.Since(began) < queueResumeWait; {
		clock.Sleep(ctx, attemptPoll) // readReport notices the end of ctx
		now, err = readReport(ctx, st)
		if err != nil {
			return false, err
		}
		if current := now.queuePause(lane); current == nil || !current.Since.Equal(pause.Since) {
			return true, nil
		}
	}
	return false, fmt.Errorf("resume: no relay has ended the pause of queue %s within %s: "+
		"they keep trying, so check that they reach Redis", pause.AsynqQueue, Span(queueResumeWait))
}

// ResumeCommand returns the command line that ends a pause.
func (r *Report) ResumeCommand(pause store.Pause) string {
	if queue := r.asynqQueueOf(pause.Lane); queue != "" && pause.AsynqQueue != "" {
		return command.Resume(pause.Lane, stored.AsynqOutbox(queue))
	}
	return command.Resume(pause.Lane, pause.Receiver)
}
