package executor

import (
	"time"

	"github.com/waybill-go/waybill"
)

// A delivery only loses an attempt for an error that is known to be its own. If a whole call fails, its deliveries are
// limited to calls of half the size, until the one at fault is alone and the usual rules apply.

// divide gives each delivery of a call its own outcome. whole has the first delivery and the outcome of the run.
func (j judge) divide(receiver *waybill.Receiver, c *call, whole result) []result {
	results := make([]result, 1+len(c.Followers))
	for i := range results {
		results[i] = result{outcome: outcome{kind: undecided, took: whole.took}, delivery: whole.delivery}
		if i > 0 {
			results[i].delivery = c.Followers[i-1]
		}
		if !whole.expires.IsZero() {
			results[i].expires = whole.expires.Add(results[i].delivery.DueAt.Sub(whole.delivery.DueAt))
		}
	}
	switch f := whole.failure; {
	case c.failures != nil:
		j.divideByReport(receiver, c.failures, whole.outcome, results)
	case f == nil, whole.kind == stopped, !c.started.Load(): // nothing is known about the others
		results[0].outcome = whole.outcome
	case f.interrupted: // an operator has cancelled one of them, which is no fault of the others
		results[0].failure = f
	case whole.onlyWaits(receiver):
		results[0].outcome = whole.outcome
		for i := 1; i < len(results) && !receiver.Flow.Ordered; i++ { // ordered ones wait behind the first anyway
			results[i].kind = following
		}
	default:
		j.split(receiver, f, results)
	}
	return results
}

// divideByReport is for a call whose receiver has succeeded with all events but those in failures.
func (j judge) divideByReport(receiver *waybill.Receiver, failures map[int]*failure, whole outcome, results []result) {
	blameless := whole.kind == stopped || whole.kind == excused || (whole.failure != nil && whole.failure.interrupted)
	blocked := false // an earlier event of an ordered key has failed
	for i := range results {
		one, f := &results[i], failures[i]
		one.failure = f
		blocked = blocked || (receiver.Flow.Ordered && f != nil)
		switch {
		case blocked && i > 0: // a row can only block its key after a relay has claimed it
		case f == nil:
			one.kind = succeeded
		case whole.kind == stopped && i == 0:
			one.kind = stopped
		case blameless:
		case !f.mayBeShared():
			one.kind = failed
		case i == 0:
			j.split(receiver, f, results)
		default:
			one.limit = half(results)
		}
	}
}

// split is for an error that any of the deliveries may have caused.
func (j judge) split(receiver *waybill.Receiver, f *failure, results []result) {
	var wait time.Duration
	switch {
	case f.Permanent, f.Cancelled, f.unclear:
	case f.Asked:
		wait = f.Wait
	default:
		wait = receiver.Backoff.Wait(1, j.random())
	}
	results[0].failure, results[0].delay = f, wait
	for i := range results {
		results[i].limit = half(results)
	}
}

// half returns half the size of a call, rounded up.
func half(results []result) int { return (len(results) + 1) / 2 }

// onlyWaits reports whether a failure is a deferral that uses up no attempt, and so needs nobody to blame.
func (one result) onlyWaits(receiver *waybill.Receiver) bool {
	ack := one.failure.Outcome(receiver, one.delivery, one.endedAt(), 0)
	return ack.Deferred && !ack.Counts && !one.failure.unclear
}

// mayBeShared reports whether another event of the call may have caused a failure, for example by using up the time.
func (f *failure) mayBeShared() bool {
	return f.unclear || (f.timedOut && !f.Permanent && !f.Cancelled && !f.Deferred && !f.Asked)
}
