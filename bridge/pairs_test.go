package bridge_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// A receiver that crawls still delivers everything in the end, so these tests look at how long good events take. A
// program gets steady traffic at half of its capacity, goes through a trouble, and is compared with a run without it.
//
// To repeat one case and see each call of its receiver, run:
//
//	go test -tags soak ./bridge -run 'TestPairs/^OnMany,expiry$/^stop$' -v -calls

var showCalls = flag.Bool("calls", false, "log each call of the receiver in TestPairs and TestOnManyIsNoWorseThanOn")

// sampledCases are those that run outside the soak. Release 0.10.0 fails each of them.
var sampledCases = []string{
	"OnMany,once/failing",      // each halving of a call waited for a backoff
	"OnMany,once/burst",        // calls kept growing back to a size that times out
	"OnMany,once/false-outage", // one event held up its whole call
	"OnMany,once/crashing",     // a dead worker's call kept its key for a whole lease
	"OnMany,expiry/stop",       // expired events were cancelled more slowly than new ones arrived
	"rate,expiry/restart",      // the relay never forgot one long wait in the queue
	"rate,snooze/outage",       // a rate made the probes rare
	"order/plain-outage",       // the backlog of OnMany was broken into single calls
}

// selectTroubles returns the troubles that a program goes through in this run.
func selectTroubles(program string) []trouble {
	isLeftOut := func(tr trouble) bool { return !slices.Contains(sampledCases, program+"/"+tr.name) }
	return soak.Size(slices.DeleteFunc(slices.Clone(troubles), isLeftOut), troubles)
}

// TestPairs checks that good work keeps flowing beside bad work, and that trouble leaves nothing behind, for each pair
// of options.
func TestPairs(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for i, first := range programOptions {
		for _, second := range programOptions[i+1:] {
			name, p := programWith(first, second)
			if selected := selectTroubles(name); p.canBeDeclared() && len(selected) > 0 {
				t.Run(name, func(t *testing.T) { checkPair(t, p, selected) })
			}
		}
	}
}

func checkPair(t *testing.T, p program, selected []trouble) {
	t.Parallel()
	load := p.halfCapacity()
	control := simulate(t, p, load, noTrouble).firedIn(period{0, noTrouble.afterwards().to})
	if late := control.slowerThan(load.every + noise); late > 0 {
		t.Fatalf("without trouble, %d of %d events are late at %.2f a second", late, len(control), load.perSecond)
	}
	for _, tr := range selected {
		t.Run(tr.name, func(t *testing.T) {
			r := pairResult{pairCase{p, tr}, simulate(t, p, load, tr), control.slowest()}
			r.check(t, during, sparedEventsKeepUp(r))
			r.check(t, backlog, backlogIsCleared(r))
			r.check(t, afterwards, newWorkSucceedsAsUsual(r))
		})
	}
}

type pairCase struct {
	program
	trouble trouble
}

type pairResult struct {
	pairCase
	siteLog
	usual time.Duration // all events of the control succeed within this time
}

// shortfall is the number of events that break a promise.
type shortfall struct {
	events  int
	details string
}

// check fails the test unless the exceptions cover a shortfall.
func (c pairCase) check(t *testing.T, broken pairPromise, s shortfall) {
	t.Helper()
	if allowed := c.excusedEvents(broken); s.events > allowed {
		t.Errorf("%s: %s: %s", t.Name(), broken, s.details)
	} else if s.events > 0 {
		t.Logf("%s: an exception allows this: %s: %s", t.Name(), broken, s.details)
	}
}

// During the trouble, good events that don't depend on it keep up.
func sparedEventsKeepUp(r pairResult) shortfall {
	fired := r.firedIn(period{0, r.trouble.during().to})
	return r.lateAmong(fired.where(func(e *firedEvent) bool { return r.trouble.spares(r.program, e) }), leeway)
}

// The events that the trouble has held up succeed as soon as the capacity and the declared waits allow.
func backlogIsCleared(r pairResult) shortfall {
	end, deadline := r.trouble.during().to, r.trouble.afterwards().from
	fired := r.firedIn(period{0, end})
	left := len(fired) - fired.doneBy(deadline)
	return shortfall{left, fmt.Sprintf("%d of %d good events are left %s after the trouble", left, len(fired), deadline-end)}
}

// After that, new events succeed as they do in the control.
func newWorkSucceedsAsUsual(r pairResult) shortfall {
	return r.lateAmong(r.firedIn(r.trouble.afterwards()), noise)
}

func (r pairResult) lateAmong(events firedEvents, extra time.Duration) shortfall {
	late := events.slowerThan(r.usual + extra)
	return shortfall{late, fmt.Sprintf(
		"%d of %d good events took over %.0fs (%d never succeeded, the slowest took %.0fs), but in the control none took over %.1fs",
		late, len(events), (r.usual + extra).Seconds(), events.slowerThan(forever), events.slowest().Seconds(), r.usual.Seconds(),
	)}
}

// TestOnManyIsNoWorseThanOn gives a program the same traffic and the same trouble before and after a change to OnMany.
func TestOnManyIsNoWorseThanOn(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	plain := programOption{"plain", func(*program) {}}
	for _, option := range append([]programOption{plain}, programOptions...) {
		name, before := programWith(option)
		after := before
		after.many = true
		if before.many || !after.canBeDeclared() {
			continue
		}
		for _, tr := range selectTroubles(name) {
			t.Run(name+"/"+tr.name, func(t *testing.T) {
				t.Parallel()
				load, fired := before.halfCapacity(), period{0, tr.afterwards().to}
				on, many := simulate(t, before, load, tr).firedIn(fired), simulate(t, after, load, tr).firedIn(fired)
				pairCase{after, tr}.check(t, noWorse, manyKeepsUpWithOn(on, many, fired.to))
			})
		}
	}
}

// However many good events On has finished at any time, OnMany has finished as many soon afterwards.
func manyKeepsUpWithOn(on, many firedEvents, end time.Duration) (worst shortfall) {
	for at := time.Duration(0); at+leeway <= end; at += time.Second {
		if want, got := on.doneBy(at), many.doneBy(at+leeway); want-got > worst.events {
			worst = shortfall{want - got, fmt.Sprintf("On had finished %d good events after %s, but OnMany only %d after %s", want, at, got, at+leeway)}
		}
	}
	return worst
}
