package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// Pause pauses a lane or one of its receivers, and replaces an earlier pause. The reason
// is required, because other operators need it.
func Pause(ctx context.Context, st store.Store, request store.PauseRequest) (pause store.Pause, err error) {
	if strings.TrimSpace(request.Reason) == "" {
		return pause, errors.New("pause: the reason is missing: give one for other operators")
	}
	known, err := readDirectory(ctx, st)
	if err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	if request.Lane, err = known.resolve(request.Lane, request.Receiver); err != nil {
		return pause, fmt.Errorf("pause: %w", err)
	}
	request.Replace = true
	action := Action{By: request.By, Reason: request.Reason}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		for _, key := range known.keys(request.Receiver) {
			each := request
			each.Receiver = key
			if pause, err = in.Pause(ctx, each); err != nil {
				return nil, err
			}
		}
		pause.Receiver = request.Receiver
		return &recorded{Action: "pause", Filter: paused{Lane: pause.Lane, Receiver: pause.Receiver, Until: pause.Until}}, err
	})
	return pause, err
}

// Resume ends the pause of a lane, or of one of its receivers. It reports whether there
// was one. If Asynq's tools have paused the lane's queue, it also lets a relay end that pause.
func Resume(ctx context.Context, st store.Store, lane, receiver string, action Action) (ended bool, err error) {
	known, err := readDirectory(ctx, st)
	if err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	if lane, err = known.resolve(lane, receiver); err != nil {
		return false, fmt.Errorf("resume: %w", err)
	}
	err = action.batch(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		for _, key := range known.keys(receiver) {
			was, err := in.Resume(ctx, lane, key)
			if err != nil {
				return nil, err
			}
			ended = ended || was
		}
		if !ended {
			return nil, nil
		}
		return &recorded{Action: "resume", Filter: paused{Lane: lane, Receiver: receiver}}, err
	})
	if err != nil {
		return ended, err
	}
	queueResumed, err := resumeQueue(ctx, st, lane, receiver, action)
	return ended || queueResumed, err
}

// LaneOrReceiver returns what a name means for Pause and Resume: a lane, or else a receiver. But a lane
// without receivers gives way to an Asynq queue with its name, because the lane "default" always exists.
func LaneOrReceiver(ctx context.Context, st store.Store, name string) (lane, receiver string, err error) {
	known, err := readDirectory(ctx, st)
	if err != nil {
		return name, "", err
	}
	if slices.Contains(known.lanes(), name) {
		inUse := slices.ContainsFunc(known.receivers(), func(key string) bool { return known.laneOf(key) == name })
		if queue := stored.AsynqOutbox(name); !inUse && known.laneOf(queue) != "" {
			return "", queue, nil
		}
		return name, "", nil
	}
	if receiver, err = ReceiverKey(ctx, st, name); err != nil || known.laneOf(receiver) != "" {
		return "", receiver, err
	}
	text := UnknownLane(name, known.lanes()).Error()
	if receivers := known.receivers(); len(receivers) > 0 {
		text += ", or one of the receivers " + strings.Join(receiverNames(receivers), ", ")
	}
	return "", "", &NotFoundError{text}
}

// paused is the filter that is recorded with a pause.
type paused struct {
	Lane     string    `json:"lane"`
	Receiver string    `json:"receiver,omitempty"`
	Target   string    `json:"target,omitempty"`
	Until    time.Time `json:"until,omitzero"`
}

// Backoff is how many deliveries of a receiver wait for their next attempt.
type Backoff struct {
	Receiver string `json:"receiver"`
	Rows     int64  `json:"rows"`
	Fix      string `json:"fix"` // the command that ends the wait
}

// Backoffs returns the waits of one receiver, or of all in a lane.
func Backoffs(ctx context.Context, st store.Store, lane, receiver string) (waiting []Backoff, err error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return nil, err
	}
	counts, err := st.Counts(ctx)
	if err != nil {
		return nil, err
	}
	for _, count := range counts {
		selected := count.Receiver == receiver || receiver == "" && now.laneOf(count.Receiver) == lane
		if rows := inBackoff(count); selected && rows > 0 {
			waiting = append(waiting, Backoff{count.Receiver, rows, command.RetryNow(count.Receiver)})
		}
	}
	return waiting, nil
}

// Paused says why a receiver is paused, and which command helps. Both are empty if it is not.
func Paused(ctx context.Context, st store.Store, receiver string) (why, fix string, err error) {
	now, err := readReport(ctx, st)
	if err != nil {
		return "", "", err
	}
	if pause := now.pauseOf(receiver); pause != nil {
		why, fix = now.describePause(pause)
	}
	return why, fix, nil
}
