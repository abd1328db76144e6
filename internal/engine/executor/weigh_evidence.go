package executor

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/calls"
)

const (
	// outageAfter is how many tests in a row have to fail, because one may just have picked a bad event.
	outageAfter = 2
	// callsPerRound is how many calls of a key may fail in a row during an outage before the key rests.
	callsPerRound = 8
	// busyBackoffs is how long a worker remembers that a destination has refused good events.
	busyBackoffs = 8
	// forgetAfter is how long it relies on the result of a test.
	forgetAfter = time.Minute
)

// evidence is what one worker has seen of the calls of OnMany receivers. Its times are by the database's clock.
type evidence struct {
	mu      sync.Mutex
	of      map[receiverKey]*trail // the empty key stands for the whole receiver
	sweptAt time.Time
}

// trail is the evidence for a key or a receiver.
type trail struct {
	failedAt, succeededAt, badEventAt      time.Time
	refusedAt                              time.Time    // when a failure last turned out to be the destination's
	busyAt                                 [2]time.Time // the last two times that it was a whole call's failure
	failingSince                           time.Time    // zero after a success
	failedCalls, failedTests, callsInRound int
	hasTimedOut                            bool // since the last success of a call without a limit
}

// findings is what the evidence says about the key of a run.
type findings struct {
	hasRefused            bool      // the destination has recently accepted events that it had refused before
	isBusy                bool      // it has done so repeatedly
	hasBadEvents          bool      // it isn't busy, and a recent test has blamed the events
	downSince             time.Time // zero unless it seems to be down, for this key or for all
	endsRound             bool      // during an outage, the key has run out of events or has had its callsPerRound
	hasTimedOut           bool
	failedCalls           int       // since the last success
	failedAt, succeededAt time.Time // the last failure of a whole call, and the last success
}

// note adds a run to the evidence.
func (ev *evidence) note(r *run, d *waybill.Delivery, o outcome) (seen findings) {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	c, ended := r.call, d.ClaimedAt.Add(o.took)
	if ended.Sub(ev.sweptAt).Abs() > time.Hour {
		maps.DeleteFunc(ev.of, func(_ receiverKey, t *trail) bool { return t.failedAt.Before(ev.sweptAt) })
		ev.sweptAt = ended
	}
	busyFor := min(busyBackoffs*max(r.receiver.Backoff.Step(1), longPause), forgetAfter)
	isRecent := func(at time.Time) bool { return ended.Sub(at).Abs() < busyFor }
	var t *trail
	for _, key := range []receiverKey{{d.Receiver, ""}, {d.Receiver, d.Target}} {
		t = cmp.Or(ev.of[key], &trail{})
		if o.failure != nil || c.isRepeated() { // there can be millions of keys without failures
			ev.of[key] = t
		}
		t.add(r, d, o)
		if t.failedTests >= outageAfter {
			seen.downSince = t.failingSince
		}
		seen.hasRefused, seen.isBusy = seen.hasRefused || isRecent(t.refusedAt), seen.isBusy || isRecent(t.busyAt[1])
	}
	if c != nil && !seen.downSince.IsZero() {
		t.callsInRound++
		if seen.endsRound = c.HasAll || t.callsInRound == callsPerRound; seen.endsRound {
			t.callsInRound = 0
		}
	}
	seen.hasBadEvents = ended.Sub(t.badEventAt).Abs() < forgetAfter && !seen.isBusy
	seen.hasTimedOut, seen.failedAt, seen.succeededAt = t.hasTimedOut, t.failedAt, t.succeededAt
	seen.failedCalls = t.failedCalls
	return seen
}

func (t *trail) add(r *run, d *waybill.Delivery, o outcome) {
	c, ended := r.call, d.ClaimedAt.Add(o.took)
	if d.ClaimedAt.Sub(t.failedAt).Abs() > forgetAfter+2*r.receiver.Backoff.Step(1) {
		t.failingSince, t.failedTests = time.Time{}, 0
	}
	switch {
	case o.kind == succeeded || c.hasSuccess():
		if c.isRepeated() || t.failedTests >= outageAfter {
			t.refusedAt, t.busyAt, t.badEventAt = ended, [2]time.Time{ended, t.busyAt[0]}, time.Time{}
		} else if c == nil && d.Attempt > 1 {
			t.refusedAt = ended
		}
		t.succeededAt, t.failingSince = d.ClaimedAt, time.Time{}
		t.failedCalls, t.failedTests, t.callsInRound = 0, 0, 0
		t.hasTimedOut = t.hasTimedOut && (c == nil || c.Limit > 0)
	case c != nil && o.kind == failed && o.failure.mayBeOutage():
		t.failedAt, t.failingSince = ended, cmp.Or(t.failingSince, d.ClaimedAt)
		t.failedCalls++
		if c.Stage == calls.FirstFailed {
			t.failedTests++
		} else if c.Stage == calls.FirstSucceeded {
			t.badEventAt = ended
		}
	}
	t.hasTimedOut = t.hasTimedOut || (o.failure != nil && o.failure.timedOut)
}
