package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

// claimedRead limits the queued and the running rows that findStuck reads for one receiver.
const claimedRead = 1000

// findStuck is the general rule behind the problems with a known cause. A list of causes can never be complete,
// so this rule says what is normal: a delivery that has been due for ten minutes must run, wait for a slot, or
// wait in a backlog that moves in order. The age alone would not do, because a large backlog is old and healthy.
func (r *Report) findStuck(ctx context.Context, st store.Store) error {
	for _, receiver := range r.Receivers {
		if receiver.problem != "" || r.paused(receiver) || !r.owes(receiver, persistentAfter) {
			continue
		}
		status, cause, err := r.whyStuck(ctx, st, receiver)
		if err != nil {
			return err
		}
		if cause == "" {
			continue
		}
		receiver.problem = problem.Late
		receiver.DoneIn = 0
		r.addFor(receiver, problem.Finding{
			Kind: problem.Late, Since: receiver.Oldest, Deliveries: max(1, receiver.Waiting+receiver.Retrying),
			What: fmt.Sprintf("deliveries to %s make no progress, the oldest is due since %s",
				receiver.Name, r.clock(receiver.Oldest)),
			Details: []string{cause},
			Remedy: problem.Remedy{
				Advice:  "nothing is lost, and the logs have details; this lists them:",
				Command: command.List(status, receiver.Key),
			},
		})
	}
	return nil
}

// whyStuck returns the status of the stuck deliveries and the cause. The cause is the reason on a
// row, or else the step that does not happen. It is empty if no delivery is stuck.
func (r *Report) whyStuck(ctx context.Context, st store.Store, receiver *Receiver) (waybill.Status, string, error) {
	isOld := func(at time.Time) bool { return !at.IsZero() && r.At.Sub(at) >= persistentAfter }
	pending, queued := isOld(receiver.pendingSince), isOld(receiver.queuedSince)
	inQueue := receiver.flow == nil // otherwise an old delivery can be new in the queue
	if pending && receiver.Retrying > 0 && strings.HasPrefix(receiver.LastError, store.NotRun) {
		return waybill.Pending, Brief(receiver.LastError), nil
	}
	runs := false
	for _, status := range []waybill.Status{waybill.Running, waybill.Queued} {
		rows, err := st.Deliveries(ctx, store.Filter{Receiver: receiver.Key, Status: status, Limit: claimedRead})
		if err != nil {
			return "", "", err
		}
		for _, row := range rows {
			if cause := r.causeOn(row); cause != "" && isOld(row.DueAt) {
				return status, cause, nil
			}
			runs = runs || r.holdsSlot(row)
			inQueue = inQueue || status == waybill.Queued && r.queuedFor(row, receiver.Lane) >= graceTime
		}
	}
	pending = pending && receiver.Retrying == 0 // findRefusals reports those in a backoff
	pending = pending && !receiver.isLimited() && (inQueue || receiver.queued == 0)
	queued = queued && inQueue
	slots, busy := r.slots(receiver.Lane)
	waitsForSlot := slots > 0 && (busy >= slots || !r.hasWorked(receiver.Lane, restartTime))
	if !pending && !queued || waitsForSlot {
		return "", "", nil
	}
	if moves, err := r.backlogMoves(ctx, st, receiver, runs); moves || err != nil {
		return "", "", err
	}
	switch {
	case r.lostFromQueue(receiver, graceTime):
		return "", "", nil // findLostMessages reports them
	case queued:
		return waybill.Queued, cmp.Or(r.queueError([]string{receiver.Lane}),
			"no worker takes their messages: the queue is paused or loses them, or workers cannot use it or the rows"), nil
	case r.waitsFor(receiver, restartTime):
		return waybill.Pending, "no relay claims them: their rows are locked, or the database or the queue refuses them", nil
	}
	return waybill.Pending, "they are released again and again: " +
		"the queue rejects their messages, or workers cannot run them", nil
}

// queuedFor returns how long ago a relay has claimed a queued row.
func (r *Report) queuedFor(row store.Delivery, name string) time.Duration {
	lane := r.lane(name)
	if lane == nil {
		return 0
	}
	return r.At.Sub(row.LeaseEndsAt) + lane.lease()
}

// causeOn returns the cause that a claimed row shows, or "".
func (r *Report) causeOn(row store.Delivery) string {
	age := r.At.Sub(row.TakenAt).Abs() // the clock can be set back
	switch {
	case r.holdsSlot(row) && age >= restartTime && row.LostRuns <= 1: // a long run keeps an earlier reason
		return ""
	case strings.HasPrefix(row.LastError, store.NotRun):
		return Brief(row.LastError)
	case row.LostRuns > 1: // one killed worker is no problem
		return fmt.Sprintf("%d runs of delivery %d ended without an outcome: workers crash, or cannot record it",
			row.LostRuns, row.ID)
	case row.Status == waybill.Running && age >= persistentAfter:
		return fmt.Sprintf("%s left delivery %d without an outcome, with a lease until %s",
			ProcessName(row.ClaimedBy), row.ID, r.clock(row.LeaseEndsAt))
	}
	return ""
}

// holdsSlot reports whether a worker still runs the row, as far as its last heartbeat shows.
func (r *Report) holdsSlot(row store.Delivery) bool {
	leased := row.Status == waybill.Running && row.LeaseEndsAt.After(r.At)
	return leased && slices.ContainsFunc(r.Processes, func(p Process) bool {
		return p.ID == row.ClaimedBy && (p.Running > 0 || p.SeenAt.Sub(row.TakenAt) < restartTime)
	})
}

// backlogMoves reports whether the receiver's lane works, and not on much newer deliveries.
func (r *Report) backlogMoves(ctx context.Context, st store.Store, receiver *Receiver, runs bool) (bool, error) {
	if receiver.flow != nil && (runs || r.endedAttempts(receiver)) { // new keys pass the backlog of others
		return true, nil
	}
	var active []string // the last attempt of others can be far back in the history
	for _, other := range r.Receivers {
		if other.Lane == receiver.Lane && (other == receiver || !runs) && r.endedAttempts(other) {
			active = append(active, other.Key)
		}
	}
	if len(active) == 0 {
		return runs, nil
	}
	if slices.Contains(active, receiver.Key) { // other receivers may pass a slow one
		active = []string{receiver.Key}
	}
	last, err := st.History(ctx, store.HistoryFilter{Receivers: active, Limit: 1})
	if len(last) == 0 {
		return true, err
	}
	front := clock.EarliestSet(receiver.pendingSince, receiver.queuedSince)
	if r.waitsFor(receiver, restartTime) { // a release or a retry moves a delivery to the end of a backlog
		front = receiver.waits
	}
	return last[0].DueAt.Sub(front) < lateAfter, nil
}
