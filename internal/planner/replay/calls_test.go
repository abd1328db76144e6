package replay

import (
	"testing"

	"github.com/waybill-go/waybill/internal/flow"
)

// busyKeys returns calls of a second, for keys that each get about 10 events a second and have a call every few seconds.
func busyKeys(keys, every int) *Trace {
	t := &Trace{Length: 200, Receivers: []Receiver{{Rules: flow.Rules{Keyed: true, MaxEvents: 100}}}}
	for key := range keys {
		for i := range 200 / every {
			gap := []float64{0.001, 0.03, 0.07, 0.12, 0.28}[i%5]
			due := float64(i*every+key%every) + gap
			t.Jobs = append(t.Jobs, Job{Due: due, Waited: float64(every) - gap, Run: 1, Key: int32(1 + key)})
		}
	}
	return t
}

func TestGrowthMakesCallsLargerUntilTheyAreFull(t *testing.T) {
	t.Parallel()
	trace := busyKeys(4, 1)
	if wait := trace.Demand(5, 0).Waits(all(4), 0.99).Long; wait > 1.1 {
		t.Errorf("with 50 events for each call, the p99 wait is %g s, want 1 s", wait)
	}
	if wait, _ := trace.Demand(20, 0).Limited(0.99); wait < 150 || wait > 250 {
		t.Errorf("with twice the events that fit, the p99 wait is %g s, want about 200 s", wait)
	}
}

// A few more slots would be enough for the same calls, but the keys would use them for more and smaller ones.
func TestKeysShareTheSlotsForTheirCalls(t *testing.T) {
	t.Parallel()
	demand := busyKeys(50, 5).Demand(1, 0)
	for slots, want := range map[int]float64{10: 5, 12: 4.2, 25: 2} {
		if wait := demand.Waits(all(slots), 0.99).Long; wait < want-0.5 || wait > want+1.1 {
			t.Errorf("with %d slots, the p99 wait is %g s, want about %g s", slots, wait, want)
		}
	}
}
