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

var showCalls = flag.Bool("calls", false, "log each call of the receiver in TestPairs")

// pairSample has the cases that CI runs. Each of them has failed in a release.
var pairSample = []string{
	"OnMany,keys/failing",
}

func isSelected(program, trouble string) bool {
	return soak.Size(slices.Contains(pairSample, program+"/"+trouble), true)
}

// TestPairs checks that good work keeps flowing beside bad work.
func TestPairs(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	for i, first := range programOptions {
		for _, second := range programOptions[i+1:] {
			name, p := programWith(first, second)
			selected := slices.DeleteFunc(slices.Clone(troubles), func(tr trouble) bool { return !isSelected(name, tr.name) })
			if p.canBeDeclared() && len(selected) > 0 {
				t.Run(name, func(t *testing.T) { checkPair(t, p, selected) })
			}
		}
	}
}

func checkPair(t *testing.T, p program, selected []trouble) {
	t.Parallel()
	usual := runControl(t, p, p.halfCapacity())
	for _, tr := range selected {
		t.Run(tr.name, func(t *testing.T) {
			r := pairResult{p, tr, simulate(t, p, p.halfCapacity(), tr), usual}
			for _, promise := range pairPromises {
				if err := promise.check(r); err != nil {
					t.Errorf("%s: %s: %v", t.Name(), promise.name, err)
				}
			}
			if *showCalls {
				t.Log(r.siteLog)
			}
		})
	}
}

// runControl returns the longest time that an event takes without trouble.
func runControl(t *testing.T, p program, load traffic) time.Duration {
	t.Helper()
	events := simulate(t, p, load, noTrouble).firedIn(period{0, noTrouble.afterwards().to})
	if late := events.slowerThan(load.every + leeway); late > 0 {
		t.Fatalf("without trouble, %d of %d events are late", late, len(events))
	}
	t.Logf("control: %+v, slowest %s", load, events.slowest())
	return events.slowest()
}

type pairResult struct {
	program
	trouble trouble
	siteLog
	usual time.Duration // the longest time that an event takes in the control
}

var pairPromises = []struct {
	name  string
	check func(pairResult) error
}{
	{"during", sparedEventsKeepUp},
	{"backlog", backlogIsCleared},
	{"afterwards", newWorkSucceedsAsUsual},
}

func sparedEventsKeepUp(r pairResult) error {
	spared := r.firedIn(period{0, r.trouble.during().to}).where(func(e *firedEvent) bool { return r.trouble.spares(r.program, e) })
	return r.wantWithin(r.usual+leeway, spared)
}

func backlogIsCleared(r pairResult) error {
	if r.expiresAfter > 0 {
		return nil
	}
	deadline, backlog := r.trouble.afterwards().from, r.firedIn(period{0, r.trouble.during().to})
	if left := backlog.where(func(e *firedEvent) bool { return e.doneAt == 0 || e.doneAt > deadline }); len(left) > 0 {
		return fmt.Errorf("%d of %d good events are left %s after the trouble", len(left), len(backlog), deadline-r.trouble.during().to)
	}
	return nil
}

func newWorkSucceedsAsUsual(r pairResult) error {
	return r.wantWithin(r.usual+5*time.Second, r.firedIn(r.trouble.afterwards()))
}

func (r pairResult) wantWithin(limit time.Duration, events firedEvents) error {
	if late := events.slowerThan(limit); late > 0 {
		return fmt.Errorf("%d of %d good events succeeded within %s (%d never did, and the slowest took %s), but in the control all did within %s",
			len(events)-late, len(events), limit, events.slowerThan(forever), events.slowest(), r.usual)
	}
	return nil
}
