package bridge_test

import (
	"math"
	"slices"
	"time"
)

// pairPromise names a check in failures and in exceptions.
type pairPromise string

const (
	during     pairPromise = "during the trouble"
	backlog    pairPromise = "the backlog"
	afterwards pairPromise = "afterwards"
	noWorse    pairPromise = "compared with On"
)

// excuse is how far a case may fall short of a promise.
type excuse struct {
	events int           // that may be late or lost
	delay  time.Duration // of all the others
}

const (
	allEvents = math.MaxInt
	// halvings isolate a bad event in a call of the steady traffic.
	halvings = 4
	// crashTime is how long it takes to restart a killed worker and to send its runs again.
	crashTime = 7 * time.Second
)

// pairExceptions has the cases in which Waybill can't keep a promise. Keep each as narrow as its reason.
var pairExceptions = []struct {
	promises []pairPromise
	excuse
	applies func(pairCase) bool
}{
	// The program has asked Waybill to drop what waits for too long.
	{[]pairPromise{backlog}, excuse{events: allEvents}, func(c pairCase) bool { return c.expiresAfter > 0 }},

	// Nobody knows which of a dead worker's runs has killed it. Those that restart with the culprit can die with it
	// again, and then wait for their leases, as docs/recovery.md explains.
	{[]pairPromise{during}, excuse{events: pairSlots}, func(c pairCase) bool { return c.has("crashing") }},
	// While they wait, so do their ordered keys.
	{[]pairPromise{during}, excuse{delay: pairLease + 3*crashTime}, func(c pairCase) bool {
		return c.has("crashing") && c.ordered
	}},

	// A key of OnMany has one call at a time, and the error of a whole call doesn't say which event is bad. So the key
	// stands still for each call that hangs or crashes, until that event is alone. With On, the other slots go on.
	{[]pairPromise{during, noWorse}, excuse{delay: hangingEvents * halvings * pairTimeout}, func(c pairCase) bool {
		return c.many && c.has("hanging")
	}},
	{[]pairPromise{during, noWorse}, excuse{delay: halvings * crashTime}, func(c pairCase) bool {
		return c.many && c.has("crashing")
	}},
	// Four crashes take a little longer than the expiry, so the oldest of the events behind them expire.
	{[]pairPromise{during}, excuse{events: 50}, func(c pairCase) bool {
		return c.many && c.has("crashing") && c.expiresAfter > 0
	}},
	// Each halving also costs two calls, and a rate counts them like any others.
	{[]pairPromise{during, noWorse}, excuse{delay: 2 * halvings * runTime}, func(c pairCase) bool {
		return c.many && c.trouble.badEvents > 0
	}},
	{[]pairPromise{during}, excuse{delay: 2 * halvings * rateGap}, func(c pairCase) bool {
		return c.many && c.limit.Rate > 0 && c.trouble.badEvents > 0
	}},
	// An event that snoozes is in two calls, so it can be held up twice.
	{[]pairPromise{during, noWorse}, excuse{delay: 2 * halvings * runTime}, func(c pairCase) bool {
		return c.many && c.snoozes && c.trouble.badEvents > 0
	}},
	// With a low rate, a call that returns Unavailable is only split when it runs again, which can take a minute.
	{[]pairPromise{during, noWorse}, excuse{delay: time.Minute}, func(c pairCase) bool {
		return c.many && c.limit.Rate > 0 && c.has("false-outage")
	}},
	// Plain errors don't tell an outage from bad events, so about ten events are tried alone during this one. Each of
	// them needs a call of its own afterwards, as docs/many.md explains.
	{[]pairPromise{noWorse}, excuse{delay: 10 * runTime}, func(c pairCase) bool { return c.has("plain-outage") }},
}

// avoidKnownFault changes the one program that has a fault which we could fix, but haven't yet.
//
// OnMany only passes a size that avoids timeouts from one call to the next, and a quick call ends that. If events come
// back from a snooze in large groups, each group therefore times out again, and the backlog never shrinks. A program
// avoids this by choosing a MaxEvents that fits its Timeout, as docs/many.md advises.
func (p program) avoidKnownFault() program {
	if p.many && p.snoozes {
		p.eventTime = quickEventTime
	}
	return p
}

// excused adds up the exceptions that apply.
func (c pairCase) excused(promise pairPromise) (sum excuse) {
	for _, e := range pairExceptions {
		if slices.Contains(e.promises, promise) && e.applies(c) {
			sum = excuse{max(sum.events, e.events), sum.delay + e.delay}
		}
	}
	return sum
}

func (c pairCase) has(trouble string) bool { return c.trouble.name == trouble }
