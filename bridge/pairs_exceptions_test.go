package bridge_test

import "math"

// pairPromise names a check in failures and in exceptions.
type pairPromise string

const (
	during     pairPromise = "during the trouble"
	backlog    pairPromise = "the backlog"
	afterwards pairPromise = "afterwards"
	noWorse    pairPromise = "compared with On"
)

const allEvents = math.MaxInt

// pairExceptions say how many events may break a promise in which cases, and why.
var pairExceptions = []struct {
	promise pairPromise
	events  int
	applies func(pairCase) bool
}{
	// The program has asked Waybill to drop what waits for too long.
	{backlog, allEvents, func(c pairCase) bool { return c.expiresAfter > 0 }},

	// Nobody knows which of a dead worker's runs has killed it. The runs that restart with the culprit can die with it
	// three times, and then wait for their leases, as docs/recovery.md explains.
	{during, pairSlots, func(c pairCase) bool { return c.trouble.name == "crashing" }},
	// While they wait, they hold their ordered keys and their part of a concurrency.
	{during, allEvents, func(c pairCase) bool {
		return c.trouble.name == "crashing" && !c.many && (c.ordered || c.limit.Concurrency > 0)
	}},
}

func (c pairCase) excusedEvents(promise pairPromise) (events int) {
	for _, e := range pairExceptions {
		if e.promise == promise && e.applies(c) {
			events = max(events, e.events)
		}
	}
	return events
}
