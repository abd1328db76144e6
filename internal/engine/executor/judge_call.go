package executor

import (
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/calls/weigh"
	"github.com/waybill-go/waybill/store"
)

// A delivery only loses an attempt for an error that is known to be its own. If a whole call fails, its deliveries are
// limited to calls of half the size, until the one at fault is alone and the usual rules apply. If the error may be the
// destination's instead, the verdict from package weigh says whether and when that happens.

const (
	// asideBackoffs limits how many backoffs the events of a failed call sit out during an outage.
	asideBackoffs = 8
	// headStart is how long the earlier events of a call leave the line for one that is tried alone.
	headStart = 500 * time.Millisecond
	// timeoutShare is how much of the timeout a call should use after its size has been limited.
	timeoutShare = 0.9
)

// divide gives each delivery of a call its own outcome. whole has the first delivery and the outcome of the run.
func (j judge) divide(r *run, whole result, v weigh.Verdict) []result {
	receiver, c := r.receiver, r.call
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
	results[0].rejoins = v.Rejoins
	switch f, isDown := whole.failure, v.Action == weigh.StepAside; {
	case c.failures != nil:
		j.divideByReport(receiver, c.failures, whole.outcome, results)
		if v.Action == weigh.KeepSmall && results[0].limit == 0 {
			results[0].next = nextLimit(receiver, c, whole.took)
		}
	case f == nil, whole.kind == stopped, !c.started.Load(): // nothing is known about the others
		results[0].outcome = whole.outcome
	case f.interrupted: // an operator has cancelled one of them, which is no fault of the others
		results[0].failure, results[0].blameless = f, true
	case whole.onlyWaits(receiver) && receiver.Flow.Ordered: // the others wait behind the first anyway
		results[0].outcome = whole.outcome
	case whole.onlyWaits(receiver) && (isDown || v.Action == weigh.AsReturned):
		for i := range results {
			results[i].kind = following
		}
		if isDown && c.Limit > 0 { // the split that has limited them was in vain
			limitAll(results, receiver.MaxEvents)
		}
		results[0].outcome = whole.outcome
	case isDown:
		j.stepAside(receiver.Backoff, f, v, results)
	case v.Action == weigh.Repeat:
		limitAll(results, receiver.MaxEvents) // which marks them as being in doubt
		results[0].failure, results[0].keyWaits = f, v.Pause
	case v.Action == weigh.TryFirst, v.Action == weigh.TryLast:
		j.tryAlone(receiver, f, v, results)
	default:
		results[0].keyWaits = v.Pause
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
			one.blameless = true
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
	first := &results[0]
	switch first.failure = f; {
	case f.Permanent, f.Cancelled, f.unclear:
	case f.Asked:
		first.delay, first.keyWaits = f.Wait, f.Wait
	case receiver.Flow.Ordered: // a bad event holds up its key in any case
		first.delay = receiver.Backoff.Wait(1, j.random(first.delivery))
	}
	limitAll(results, half(results))
}

func limitAll(results []result, limit int) {
	for i := range results {
		results[i].limit = limit
	}
}

// tryAlone lets one event of a failed call run before the others.
func (j judge) tryAlone(receiver *waybill.Receiver, f *failure, v weigh.Verdict, results []result) {
	limitAll(results, receiver.MaxEvents-1)
	results[0].failure, results[0].keyWaits = f, v.Pause
	chosen := &results[0]
	if v.Action == weigh.TryLast {
		for i := range results {
			results[i].aside = v.Pause + min(headStart, receiver.Backoff.Step(1))
		}
		chosen = &results[len(results)-1]
	}
	chosen.limit, chosen.aside = 1, 0
}

// stepAside is for a call that has failed while its destination seems to be down. Its events stay together, and let later
// ones go first, because a long run of bad events looks just like an outage. They wait for about half of the outage so
// far, as their backoffs would have.
func (j judge) stepAside(backoff waybill.Backoff, f *failure, v weigh.Verdict, results []result) {
	first, wait := &results[0], backoff.Step(1)
	for i := range results {
		results[i].aside = max(v.Rest, min(wait, weigh.LongPause), min(first.endedAt().Sub(v.Since)/2, asideBackoffs*wait, backoff.Max))
	}
	first.failure, first.keyWaits = f, v.Pause
}

// nextLimit passes the limit of a call on to the next one, as far as that would not fit into the timeout otherwise.
// Without it, a backlog would time out at the full size again and again. It returns 0 if any size is likely to fit.
func nextLimit(receiver *waybill.Receiver, c *call, took time.Duration) int {
	fits := math.Ceil(float64(1+len(c.Followers)) * timeoutShare * receiver.Timeout.Seconds() / took.Seconds())
	if !(fits < float64(receiver.MaxEvents)) {
		return 0
	}
	return max(c.Limit, int(fits))
}

// inDoubt returns the ack of an undecided delivery that has led a call with the given number of events.
func (one result) inDoubt(receiver *waybill.Receiver, events int, now time.Time) store.Ack {
	f := one.failure
	ack := store.Ack{Message: one.delivery.Claim(), Status: waybill.Pending, Wait: one.untilExpiry(one.delay, now)}
	// A call that has been deferred for too long stays a deferral, or GiveUpAfter would begin again.
	isOverdue := f.Outcome(receiver, one.delivery, one.endedAt(), 0).Counts
	ack.Deferred = one.blameless || isOverdue
	ack.InDoubt = !ack.Deferred
	if !receiver.Flow.Ordered {
		ack.Postpone = min(one.untilExpiry(one.keyWaits, now), longestPause)
	}
	switch ack.Error = f.Text; {
	case one.limit == 0, one.limit == receiver.MaxEvents:
	case f.timedOut:
		ack.Error += fmt.Sprintf(" (in a call with %d events; if calls keep timing out, lower MaxEvents or raise Timeout)", events)
	default:
		ack.Error += fmt.Sprintf(" (in a call with %d events, which will be split)", events)
	}
	ack.Error = stored.CleanText(ack.Error)
	return ack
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

// mayBeOutage reports whether the destination may be down, as opposed to having said what should happen next.
func (f *failure) mayBeOutage() bool {
	isPlain := !f.Permanent && !f.Cancelled && !f.Asked && !f.Deferred
	return (isPlain || f.DeferredAs == store.Unavailable) && !f.unclear && !f.interrupted
}
