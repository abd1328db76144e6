package sizing

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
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
	inTime, withFewer, nearEnd, late := 0, 0, 0, 0
	for seed := range uint64(plans) {
		p := randomPlan(seed, mostRows, longestRun)
		p.Receivers = 1 // the simulation has no spare slots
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
		a := mustSize(t, p.Load)
		if math.Abs(a.End-end) <= 0.1*end {
			nearEnd++
		}
		if end > a.LatestEnd {
			late++
		}
	}
	t.Logf("%d plans end after their latest end", late)
	if 50*late > plans { // 1 in 100 may, and a sample can have more by chance
		t.Error("want at most 2 in 100")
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
	for cv, within := range map[float64]time.Duration{0: 5 * time.Second, 0.5: 9 * time.Second, 1: 20 * time.Second, 2: 70 * time.Second} {
		p := plan{Load: NewLoad(100), within: within}
		p.Run, p.CV, p.Receivers = time.Second, cv, 1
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

// Arrivals take 88 to 96 % of the slots, so a tenth more or less would change the end several times over.
func TestForecastsHoldCloseToTheCapacity(t *testing.T) {
	t.Parallel()
	for seed := range uint64(soak.Size(4, 40)) {
		p := plan{Load: NewLoad(4000), seed: seed}
		p.Workers, p.Run, p.CV = 20, time.Second, 0.3
		p.Arrivals = 17.6 + 1.6*random(seed, 0).Float64()
		a, end := mustSize(t, p.Load), p.end(t, p.Workers)
		if end > a.LatestEnd || a.LatestEnd > 1.3*end {
			t.Errorf("%v arrivals/s end after %.0f s, and the forecast is at most %.0f s", p.Arrivals, end, a.LatestEnd)
		}
	}
}

// The queue grows only by the difference between a rate limit and the drain, and the lease covers that wait.
func TestLeaseUnderARateLimit(t *testing.T) {
	t.Parallel()
	for _, limit := range []float64{10, 17.9, 18.1, 20, 22, 40, 400} {
		load := NewLoad(4000)
		load.Workers, load.Run, load.RateLimit = 20, time.Second, limit
		a := mustSize(t, load)
		s, _ := Scenario("burst")
		s.Rows, s.Workers, s.Run, s.CV = load.Backlog, load.Workers, seconds(1/typedShare), load.CV
		s.RateLimit, s.NoWindow, s.Lease = limit, true, time.Hour
		got, err := Simulate(s)
		if err != nil || got.LongestWait > a.Lease || a.Lease > got.LongestWait+0.1*a.End {
			t.Errorf("%v/s: a wait of %.1f s (%v), and a lease of %v s", limit, got.LongestWait, err, a.Lease)
		}
		wantNear(t, "finish", a.Finish, a.End, 0.05)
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

// As in a real relay, a tenth of a second's runs start at once, so the last of 50 at 50 per second waits 0.9 s.
func TestRateLimitHoldsFromTheFirstSecond(t *testing.T) {
	t.Parallel()
	s, _ := Scenario("burst")
	s.Workers, s.Run, s.CV, s.RateLimit, s.NoWindow = 50, time.Millisecond, 0, 50, true
	s.DueAt = slices.Repeat([]time.Duration{time.Minute}, 50) // after a quiet time
	if got, err := Simulate(s); err != nil || got.LongWait < 0.85 {
		t.Errorf("the last run starts after %.2f s: %v", got.LongWait, err)
	}
	load := NewLoad(50)
	load.Workers, load.Run, load.RateLimit = 50, time.Millisecond, 50
	if slots, err := SlotsForWait(load, 500*time.Millisecond); err == nil && slots > 0 {
		t.Errorf("%d slots would start them within half a second", slots)
	}
}
