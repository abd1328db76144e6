// Package weigh decides whether a failed call of an OnMany receiver is repeated, split or set aside.
//
// The error of a whole call doesn't say whether one event is bad, or the destination is busy or down. Halving the call
// finds a bad event quickly, but a busy destination would get more requests, and the few that it accepts would carry
// fewer events. So an unordered call is tested first. It is repeated after a pause, which is all that a busy destination
// needs. If it fails again, one of its events runs alone, and only if that succeeds are the others halved. The rows show
// how far a test has got, so any worker can continue it.
//
// These rules are frozen. They balance cases that pull in opposite directions, so answer the next odd one with Except,
// Defer or Unavailable.
package weigh

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/jitter"
	"github.com/waybill-go/waybill/internal/feature/calls"
	"github.com/waybill-go/waybill/store"
)

// Run is a run of an OnMany receiver that has ended.
type Run struct {
	Receiver *waybill.Receiver
	Delivery *waybill.Delivery // the first one
	Call     *calls.Call       // nil if that was alone
	Took     time.Duration

	HasSuccess  bool // for all of its events, or for some
	HasError    bool
	MayBeOutage bool // the error doesn't say what should happen next
	TimedOut    bool
	Deferred    bool
}

// Verdict is what follows from a run of an OnMany receiver, beyond its outcome.
type Verdict struct {
	Action  Action
	Pause   time.Duration // how long the key waits before its next call
	Rest    time.Duration // how long the events that step aside wait at least
	Since   time.Time     // when the outage began, or for Spare, the delivery's last call; by the database's clock
	Rejoins bool          // see calls.Ending
}

// Action is what happens to the events of a call.
type Action int

const (
	AsReturned Action = iota // the outcome says it all
	Repeat                   // the call runs again as it is
	TryFirst                 // its first event runs alone, to show whether the destination works
	TryLast                  // the same with its last one, because bad events often come in a row
	Halve                    // the destination works, so an event is bad or the call is too large
	StepAside                // the destination seems to be down, so the events wait together, and let later ones go first
	Spare                    // a delivery has failed alone, but keeps its last attempt
	KeepSmall                // the call has succeeded after larger ones timed out
)

const (
	// A key pauses for longer once its destination seems to be busy, but never for longer than its backoff.
	shortPause = time.Second
	LongPause  = 2 * time.Second
	busyPause  = 10 * time.Second
	// An event that a split has left alone keeps its last attempt for one backoff, or for spareBackoffs while nothing
	// succeeds. By default, outageBackoffs outlast a rate limit that is reset each minute.
	spareBackoffs, outageBackoffs = 8, 32
	// busyPatience replaces those while the destination seems to refuse good events.
	busyPatience = 5 * time.Minute
)

// Weigh takes note of a run, and returns its verdict.
func (ev *Evidence) Weigh(ctx context.Context, st store.Store, r Run) Verdict {
	seen := ev.note(r)
	c, d := r.Call, r.Delivery
	switch {
	case c != nil && r.HasSuccess && c.Limit > 0 && (seen.hasTimedOut || c.IsNew()):
		return Verdict{Action: KeepSmall}
	case r.Receiver.Flow.Ordered || !r.MayBeOutage:
		return Verdict{}
	case c == nil:
		return weighSingle(ctx, st, r, seen)
	}
	stage := r.stage()
	isDown := !seen.downSince.IsZero()
	isFull := 1+len(c.Followers) >= r.Receiver.MaxEvents-1
	v := weighCall(stage, r, seen, r.Receiver.Backoff.Step(1), isFull)
	if isDown {
		v = weighOutage(stage, r, seen, r.Receiver.Backoff.Wait(1, jitter.Of(d.ID, int64(d.Attempt))))
	}
	isFailing := isDown || seen.hasRefused
	hasPassedLately := d.ClaimedAt.Sub(seen.passedAt) <= forgetAfter
	blamesDestination := seen.isBusy || (isFailing && !hasPassedLately)
	v.Rejoins = stage == calls.OneFailed && blamesDestination && !seen.hasBadEvents
	return v
}

// weighOutage tests again after every other round, because it isn't an outage if each call just has a bad event.
// For the same reason, only the failed events wait out a long backoff, and their key soon tries newer ones.
func weighOutage(stage calls.Stage, r Run, seen findings, backoff time.Duration) Verdict {
	switch {
	case !seen.endsRound || r.Deferred: // package outage decides when deferred ones return
		return Verdict{Action: StepAside, Since: seen.downSince}
	case stage == calls.OneFailed && backoff > busyPause:
		return Verdict{Action: StepAside, Since: seen.downSince, Pause: busyPause, Rest: backoff}
	case stage == calls.OneFailed:
		return Verdict{Action: StepAside, Since: seen.downSince, Pause: backoff}
	}
	return Verdict{Action: TryLast, Pause: min(backoff, busyPause)}
}

// weighCall is for a failed call whose destination isn't known to be down.
func weighCall(stage calls.Stage, r Run, seen findings, backoff time.Duration, isFull bool) Verdict {
	var pause time.Duration
	switch {
	case seen.hasBadEvents:
	case stage == calls.OneFailed && isFull: // during a backlog, each further test would waste the request of a full call
		pause = min(busyPause, backoff)
	case seen.isBusy, stage == calls.OneFailed:
		pause = min(LongPause, backoff)
	case stage == calls.Untested:
		pause = min(shortPause, backoff)
	}
	switch {
	case stage == calls.OneFailed:
		return Verdict{Action: Repeat, Pause: pause}
	case r.TimedOut: // it has waited already, and each step of a test would take another timeout
		return Verdict{Action: Halve}
	case stage == calls.Untested && !seen.hasBadEvents:
		return Verdict{Action: Repeat, Pause: pause}
	case stage == calls.Repeated && seen.isBusy && seen.failedCalls <= 2: // the pause may just have been too short
		return Verdict{Action: Repeat, Pause: min(backoff, busyPause)}
	case stage == calls.Repeated && seen.failedTests > 0:
		return Verdict{Action: TryLast}
	case stage == calls.Repeated:
		return Verdict{Action: TryFirst}
	}
	return Verdict{Action: Halve, Pause: pause}
}

// weighSingle keeps a destination's trouble from failing an event for good, just because a split has left it alone.
func weighSingle(ctx context.Context, st store.Store, r Run, seen findings) Verdict {
	d := r.Delivery
	if d.Attempt < d.MaxAttempts || r.Deferred {
		return Verdict{}
	}
	ctx, cancel := context.WithTimeout(ctx, d.Lease/20)
	defer cancel()
	split, err := calls.LastSplit(ctx, st, d.ID)
	if seen.isBusy || !seen.downSince.IsZero() { // it may just have been the last of a backlog
		split.At = cmp.Or(split.At, d.DueAt)
	}
	backoff := r.Receiver.Backoff.Step(1)
	var until time.Time
	switch {
	case err != nil, split.At.IsZero():
	case split.At.Equal(seen.succeededAt): // its last call has blamed it with Except
	case seen.hasRefused:
		until = split.At.Add(busyPatience)
	case !seen.downSince.IsZero():
		until = seen.downSince.Add(outageBackoffs * backoff)
	case split.At.After(seen.succeededAt):
		until = split.At.Add(spareBackoffs * backoff)
	case !seen.failedAt.Before(split.At): // the success may have used up the destination's rate
		until = split.At.Add(backoff)
	}
	if d.ClaimedAt.Before(until) {
		return Verdict{Action: Spare, Since: split.At}
	}
	return Verdict{}
}

// stage only counts a deferred event as a failed test if the others are deferred too. A receiver that defers has shown that
// it can tell a busy destination from a bad event.
func (r Run) stage() calls.Stage {
	switch c := r.Call; {
	case c.Stage != calls.OneDeferred:
		return c.Stage
	case r.Deferred:
		return calls.OneFailed
	}
	return calls.Halved
}
