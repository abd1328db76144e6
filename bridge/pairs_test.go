package bridge_test

import (
	"flag"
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

// sampledCases are those that run outside the soak. Release 0.10.0 or 0.11.0 fails each of them.
var sampledCases = []string{
	"OnMany,once/failing",      // each halving of a call waited for a backoff
	"OnMany,once/burst",        // calls kept growing back to a size that times out
	"OnMany,once/false-outage", // one event held up its whole call
	"OnMany,once/crashing",     // a dead worker's call kept its key for a whole lease
	"OnMany,once/rate-limit",   // refusals made the calls too small to keep up
	"OnMany,expiry/stop",       // expired events were cancelled more slowly than new ones arrived
	"rate,expiry/restart",      // the relay never forgot one long wait in the queue
	"rate,snooze/outage",       // a rate made the probes rare
	"order,shared/outage",      // stands for the cases with a shared rate, which those releases don't have
	"plain/failing",            // OnMany was several times slower than On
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
				t.Run(name, func(t *testing.T) { checkPair(t, name, p, selected) })
			}
		}
	}
}

func checkPair(t *testing.T, name string, p program, selected []trouble) {
	t.Parallel()
	load, control := p.halfCapacity(), pairCase{p, noTrouble}
	events := simulate(t, control, load).firedIn(period{0, control.afterwards().to})
	if late := events.slowerThan(load.every + leeway); late > 0 {
		t.Fatalf("without trouble, %d of %d events are late at %.2f a second", late, len(events), load.perSecond)
	}
	for _, tr := range selected {
		t.Run(tr.name, func(t *testing.T) {
			c := pairCase{p, tr}
			r := pairResult{c, simulate(t, c, load), events.slowest()}
			judgeCase(t, name+"/"+tr.name, sparedEventsKeepUp(r), quotaIsUsedWell(r), backlogIsCleared(r), newWorkSucceedsAsUsual(r))
		})
	}
}

type pairResult struct {
	pairCase
	siteLog
	usual time.Duration // all events of the control succeed within this time
}

// During the trouble, good events that don't depend on it keep up.
func sparedEventsKeepUp(r pairResult) finding {
	spared := r.firedIn(period{0, r.trouble.during().to}).where(r.spares)
	return finding{during, spared.waitsAfter(0), r.usual + leeway + r.splitTime()}
}

// A destination that limits its rate still gets as many events as the steady traffic brings. This only counts them,
// because chance decides which ones are refused.
func quotaIsUsedWell(r pairResult) finding {
	if !r.trouble.limitsRate {
		return finding{promise: throughput}
	}
	end := r.trouble.during().to
	steady := r.firedIn(period{0, end}).where(func(e *firedEvent) bool { return !e.inBurst })
	done, behind := r.events.doneBy(end), time.Duration(0)
	if done < len(steady) {
		behind = end - steady[done].at
	}
	return finding{throughput, []time.Duration{behind}, r.usual + r.trouble.wait + leeway}
}

// The events that the trouble has held up succeed as soon as the capacity and the declared waits allow. One may only
// expire if its time is up before the program could have run it.
func backlogIsCleared(r pairResult) finding {
	end := r.trouble.during().to
	fired := period{0, end}
	if r.expiresAfter > 0 {
		fired.from = end + r.trouble.wait + r.resizeTime() + r.usual + noise - r.expiresAfter
	}
	return finding{backlog, r.firedIn(fired).waitsAfter(end), r.afterwards().from - end}
}

// After that, new events succeed as they do in the control.
func newWorkSucceedsAsUsual(r pairResult) finding {
	return finding{afterwards, r.firedIn(r.afterwards()).waitsAfter(0), r.usual + noise}
}

// TestOnManyIsNoWorseThanOn gives a program the same traffic and the same trouble before and after a change to OnMany.
func TestOnManyIsNoWorseThanOn(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	plain := programOption{"plain", func(*program) {}}
	for _, option := range append([]programOption{plain}, programOptions...) {
		name, before := programWith(option)
		after := before
		after.many, after.eventTime = true, quickEventTime // otherwise one call at a time would be slower than the slots
		if before.many || !after.canBeDeclared() {
			continue
		}
		for _, tr := range selectTroubles(name) {
			t.Run(name+"/"+tr.name, func(t *testing.T) { compareWithOn(t, name, pairCase{before, tr}, pairCase{after, tr}) })
		}
	}
}

// However many good events On has finished at any time, OnMany has finished as many soon afterwards.
func compareWithOn(t *testing.T, name string, before, after pairCase) {
	t.Parallel()
	// Earlier events are left out, because it is chance which of them finish just before the trouble.
	load, fired := before.halfCapacity(), period{warmUp + time.Second, before.afterwards().to}
	on, many := simulate(t, before, load).firedIn(fired), simulate(t, after, load).firedIn(fired)
	var lag time.Duration
	for at := fired.from; at <= fired.to; at += time.Second {
		for at+lag <= fired.to && many.doneBy(at+lag) < on.doneBy(at) {
			lag += time.Second
		}
	}
	judgeCase(t, name+"/"+after.trouble.name, finding{noWorse, []time.Duration{lag}, leeway + after.splitTime()})
}
