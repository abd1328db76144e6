package sizing

import (
	"math"
	"testing"
	"time"
)

// plan is a random question of a planner.
type plan struct {
	Load
	within time.Duration
	seed   uint64
}

// randomPlan returns at least 500 rows of at least 50 ms, which must end within 40 to 2,000 runs. Half of the plans
// have arrivals, which add up to as many rows again.
func randomPlan(seed uint64, mostRows, longestRun float64) plan {
	random := random(seed, 0)
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	p := plan{Load: NewLoad(int(between(500, mostRows))), seed: seed}
	rows, run := float64(p.Backlog), between(0.05, longestRun)
	p.CV = []float64{0, 0.3, 1, 1, 1.5}[random.IntN(5)]
	within := max(run*between(40, 2000), run*400*(p.CV-1), rows/500, 30) // simulated relays send 2,000 rows/s
	p.Run, p.within = seconds(run), seconds(within)
	if random.IntN(2) == 0 {
		p.Arrivals = random.Float64() * rows / within
	}
	return p
}

// end simulates the plan like the command simulate. It returns the seconds until all rows are settled.
func (p plan) end(t *testing.T, slots int) float64 {
	t.Helper()
	s, _ := Scenario("burst")
	s.Rows, s.Workers, s.Run, s.CV, s.Arrivals, s.Seed = p.Backlog, slots, p.Run, p.CV, p.Arrivals, p.seed
	if s.Arrivals >= 0.99*float64(slots)/p.Run.Seconds() {
		return math.Inf(1)
	}
	result, err := Simulate(s)
	if err != nil || result.End != EndSettled {
		t.Fatalf("%+v with %d slots: %+v, %v", p, slots, result, err)
	}
	return result.Finish
}

func checkPlans(t *testing.T, plans int, mostRows, longestRun float64) {
	inTime, withFewer, nearEnd := 0, 0, 0
	for seed := range uint64(plans) {
		p := randomPlan(seed, mostRows, longestRun)
		slots, err := Slots(p.Load, p.within)
		if err != nil || slots == 0 {
			t.Fatalf("%+v: %d slots, %v", p, slots, err)
		}
		end := p.end(t, slots)
		if end <= p.within.Seconds() {
			inTime++
		} else {
			t.Logf("%+v: %d slots end after %.0f s", p, slots, end)
		}
		if p.end(t, slots*3/4) <= p.within.Seconds() {
			withFewer++
		}
		p.Workers = slots
		if math.Abs(mustSize(t, p.Load).End-end) <= 0.1*end {
			nearEnd++
		}
	}
	t.Logf("of %d plans, %d end in time, and %d with a quarter fewer slots; %d end within a tenth of the usual end",
		plans, inTime, withFewer, nearEnd)
	if 100*inTime < 99*plans || 2*withFewer >= plans || 4*nearEnd < 3*plans {
		t.Error("want 99 %, fewer than half, and three quarters")
	}
}

func TestAdvisedSlotsEndInTime(t *testing.T) {
	t.Parallel()
	checkPlans(t, 10, 3000, 0.5)
}

// With few long runs, the slowest one decides the end.
func TestAdvisedSlotsAllowForTheSlowestRun(t *testing.T) {
	t.Parallel()
	for cv, within := range map[float64]time.Duration{0: 5 * time.Second, 0.5: 9 * time.Second, 1: 15 * time.Second, 2: 70 * time.Second} {
		p := plan{Load: NewLoad(100), within: within}
		p.Run, p.CV = time.Second, cv
		slots, err := Slots(p.Load, within)
		if err != nil || slots == 0 {
			t.Fatalf("%+v: %d slots, %v", p, slots, err)
		}
		late := 0
		for p.seed = range 50 {
			if p.end(t, slots) > within.Seconds() {
				late++
			}
		}
		if late > 1 {
			t.Errorf("%+v: with %d slots, %d of 50 are late", p, slots, late)
		}
	}
}

// Rows arrive until the backlog has ended, and not after that.
func TestSimulatedArrivalsEndWithTheBacklog(t *testing.T) {
	t.Parallel()
	for _, arrivals := range []float64{0.1, 40} {
		for seed := range uint64(2) {
			p := plan{Load: NewLoad(4000), seed: seed}
			p.Run, p.Arrivals = time.Second/4, arrivals
			wantNear(t, "end", p.end(t, 20), 4000/(80-arrivals), 0.1)
		}
	}
}
