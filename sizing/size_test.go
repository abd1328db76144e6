package sizing

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// vectors were calculated by another program.
type vectors struct {
	Size []struct {
		In struct {
			Ahead, Workers, Samples    int
			Mean, CV, Drain, Lambda, P float64
			Poll, Send                 float64
		} `json:"in"`
		Out struct {
			Drain, DrainLow, Bare, Noise, Steady, Wait, Lease float64
		} `json:"out"`
		MaxBacklog60  int `json:"max_ahead_60"`
		MaxBacklog900 int `json:"max_ahead_900"`
		WorkersFor900 int `json:"workers_for_900"`
	} `json:"size"`
	Stale []struct {
		Rows       int             `json:"rows"`
		Drain      float64         `json:"drain"`
		Kappa      float64         `json:"kappa"`
		Lease      float64         `json:"lease_s"`
		ClosedForm json.RawMessage `json:"closed_form"`
	} `json:"stale"`
}

func readVectors(t *testing.T) (v vectors) {
	t.Helper()
	text, err := os.ReadFile("testdata/vectors.json")
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if err != nil || len(v.Size) != 7 || len(v.Stale) != 13 {
		t.Fatalf("%d and %d vectors (%v), want 7 and 13", len(v.Size), len(v.Stale), err)
	}
	return v
}

// burst returns the load of a reported incident: 28,000 rows for 20 workers.
func burst() Load {
	load := NewLoad(28_000)
	load.Workers, load.Run = 20, time.Second
	return load
}

func mustSize(t testing.TB, load Load) Answer {
	t.Helper()
	answer, err := Size(load)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func TestSizeVectors(t *testing.T) {
	t.Parallel()
	for _, v := range readVectors(t).Size {
		load := NewLoad(v.In.Ahead)
		load.Workers, load.Run, load.CV, load.Drain = v.In.Workers, seconds(v.In.Mean), v.In.CV, v.In.Drain
		load.Arrivals, load.Confidence, load.Samples = v.In.Lambda, v.In.P, v.In.Samples
		load.Relay = seconds(v.In.Poll + v.In.Send)
		a := mustSize(t, load)
		l := &a.Load
		for name, c := range map[string][2]float64{
			"drain": {l.Drain, v.Out.Drain}, "low drain": {l.lowDrain(), v.Out.DrainLow}, "minimum lease": {a.MinLease, v.Out.Bare},
			"noise": {l.noise(), v.Out.Noise}, "steady wait": {l.steadyWait(), v.Out.Steady}, "wait": {a.Wait, v.Out.Wait}, "lease": {a.Lease, v.Out.Lease},
			"backlog in 60s": {float64(l.maxBacklog(60)), float64(v.MaxBacklog60)}, "backlog in 900s": {float64(l.maxBacklog(900)), float64(v.MaxBacklog900)},
			"workers for 900s": {float64(l.workersFor(900)), float64(v.WorkersFor900)},
		} {
			if math.Abs(c[0]-c[1]) > 1e-9*math.Max(1, c[1]) {
				t.Errorf("%+v: %s is %v, want %v", v.In, name, c[0], c[1])
			}
		}
	}
}

func TestSizeJudgesALease(t *testing.T) {
	t.Parallel()
	a := mustSize(t, burst())
	if a.MinLease != 1400 || a.Lease != 1590 || a.Judged != a.Lease || a.StaleMessages != 0 || !a.Converges || a.MaxBacklog < 28_000 || a.WritesPerRow != 3 {
		t.Errorf("the recommended lease: %+v", a)
	}
	load := burst()
	load.Lease, load.StaleCost = 15*time.Minute, FullSlot
	a = mustSize(t, load)
	if a.MaxBacklog != 15_886 || a.WorkersNeeded != 36 || a.StaleMessages != 12_000 || a.CollapseFrom != 36_000 || !a.Converges || a.AtLowDrain.StaleMessages != 18_020 {
		t.Errorf("a lease of 15m: %+v", a)
	}
	load.Backlog = 36_500
	if a := mustSize(t, load); a.Converges {
		t.Errorf("a backlog that never ends: %+v", a)
	}
	load = NewLoad(28_000)
	load.Drain = 20
	if a := mustSize(t, load); a.MinLease != 1400 || a.WorkersNeeded != 0 {
		t.Errorf("unknown workers: %+v", a)
	}
}

func TestSizeErrors(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Load)
		want   error
		text   string
	}{
		"no drain":             {func(l *Load) { l.Workers = 0 }, ErrNoDrain, ""},
		"arrivals":             {func(l *Load) { l.Arrivals = 20 }, ErrArrivals, ""},
		"few samples":          {func(l *Load) { l.Samples = 29 }, ErrFewSamples, ""},
		"three thousand years": {func(l *Load) { l.Backlog, l.Drain = 1_000_000_000, 0.01 }, ErrTooLong, ""},
		"negative":             {func(l *Load) { l.Backlog = -1 }, ErrInvalid, "backlog -1"},
		"not a number":         {func(l *Load) { l.CV = math.NaN() }, ErrInvalid, "cv NaN"},
		"infinite":             {func(l *Load) { l.Drain = math.Inf(1) }, ErrInvalid, "drain +Inf"},
		"confidence":           {func(l *Load) { l.Confidence = 1 }, ErrInvalid, "confidence 1"},
	} {
		load := burst()
		c.change(&load)
		if _, err := Size(load); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// loads draws a valid load.
func loads(t *rapid.T) Load {
	load := NewLoad(rapid.IntRange(0, 1_000_000).Draw(t, "backlog"))
	load.Workers = rapid.IntRange(1, 200).Draw(t, "workers")
	load.Run = time.Duration(rapid.IntRange(1, 100_000).Draw(t, "run in ms")) * time.Millisecond
	load.CV = rapid.Float64Range(0, 4).Draw(t, "cv")
	load.Arrivals = float64(load.Workers) / load.Run.Seconds() * rapid.Float64Range(0, 0.85).Draw(t, "busy")
	load.Confidence = rapid.Float64Range(0.5, 0.9999).Draw(t, "confidence")
	if err := load.complete(); err != nil {
		t.Fatal(err)
	}
	return load
}

func TestHarderLoadWaitsLonger(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		load := loads(t)
		harder := load
		switch rapid.IntRange(0, 4).Draw(t, "harder") {
		case 0:
			harder.Backlog += rapid.IntRange(1, 1_000_000).Draw(t, "rows")
		case 1:
			harder.CV *= 1.5
		case 2:
			harder.Arrivals *= 1.02
		case 3:
			harder.Confidence = (1 + harder.Confidence) / 2
		case 4:
			harder.Relay = time.Minute
		}
		if before, after := load.wait(), harder.wait(); after < before*(1-1e-12) {
			t.Fatalf("%+v waits %v s, and %+v only %v s", load, before, harder, after)
		}
	})
}

// An error stands for times without an end. Package planner has such tests for all kinds of questions.
func TestAnotherWorkerNeverTakesLonger(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		random := random(seed, 0)
		load := NewLoad(random.IntN(1 << random.IntN(18)))
		load.Run, load.CV, load.Samples = seconds(0.1+random.Float64()), 2*random.Float64(), 500*random.IntN(2)
		load.Arrivals, load.RateLimit = 30*random.Float64(), 40*float64(random.IntN(2))
		var before []float64
		for load.Workers = 1; load.Workers <= 100; load.Workers++ {
			a, err := Size(load)
			drain := float64(load.Workers) / load.Run.Seconds()
			if err != nil && (before != nil || (load.Samples == 0 && drain > load.Arrivals)) {
				t.Fatalf("%+v: %v", load, err)
			} else if err != nil {
				continue
			}
			after := []float64{a.End, a.LatestEnd, a.UsualWait, a.LongWait, a.Wait, a.Lease}
			for i := range before {
				if after[i] > before[i]*(1+1e-6) {
					t.Fatalf("%+v takes %v s, and with one worker less %v s", load, after, before)
				}
			}
			before = after
		}
	}
}

// maxBacklog and workersFor are exact.
func TestBacklogAndWorkersFitTheLease(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		load := loads(t)
		lease := rapid.Float64Range(2, 20_000).Draw(t, "lease")
		other := load
		if other.Backlog = load.maxBacklog(lease); other.Backlog > 0 && other.wait() > lease*(1+1e-9) {
			t.Fatalf("%d rows fit %v s, and wait %v s", other.Backlog, lease, other.wait())
		}
		if other.Backlog++; other.wait() < lease*(1-1e-9) {
			t.Fatalf("%d rows do not fit %v s, and wait %v s", other.Backlog, lease, other.wait())
		}
		workers := load.workersFor(lease)
		if wait := load.withWorkers(workers).wait(); workers == 0 || wait > lease {
			t.Fatalf("%d workers are enough for %v s, and rows wait %v s", workers, lease, wait)
		}
		if fewer := load.withWorkers(workers - 1); workers > 1 && fewer.lowDrain() > fewer.Arrivals && fewer.wait() <= lease {
			t.Fatalf("%d workers are needed for %v s, and with one less rows wait %v s", workers, lease, fewer.wait())
		}
	})
}

func TestRecommendedLeaseIsLongEnough(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		a, err := Size(loads(t))
		if err != nil {
			t.Fatal(err)
		}
		if a.StaleMessages+a.AtLowDrain.StaleMessages != 0 || !a.Converges || a.Lease < a.Wait || a.Wait < a.MinLease || a.MaxBacklog < a.Load.Backlog {
			t.Fatalf("%+v", a)
		}
	})
}

func TestErlangC(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		workers    int
		load, want float64
	}{{1, 0.5, 0.5}, {2, 1, 1.0 / 3}, {10, 8, 0.409180}, {20, 16, 0.256078}, {20, 0, 0}, {20, 20, 1}, {20, 25, 1}} { // from tables
		if got := erlangC(c.workers, c.load); math.Abs(got-c.want) > 1e-6 {
			t.Errorf("%d workers, %v busy: %v, want %v", c.workers, c.load, got, c.want)
		}
	}
	for _, busy := range []float64{0.9, 0.99, 0.999} {
		if few, many := erlangC(mostErlang, busy*mostErlang), erlangC(1<<30, busy*(1<<30)); math.Abs(few-many) > 1e-6 {
			t.Errorf("%v busy: %v, and %v with many more workers", busy, few, many)
		}
	}
}

// The 99th percentiles of the wait were simulated for 1.5 million rows each. That is too few for workers that are 95 %
// busy, so that case has 200 million. With a CV of 1 the formula is exact.
func TestSteadyWait(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		workers            int
		busy, cv           float64
		formula, simulated float64
		within             float64
	}{
		{20, 0.8, 1, 0.81, 0.82, 1.05},
		{20, 0.95, 1, 4.32, 4.35, 1.05},
		{20, 0.9, 0, 1.00, 0.97, 1.05},
		{20, 0.9, 2, 5.01, 4.71, 1.1},
		{4, 0.9, 2, 5.46, 5.84, 1.1},
		{20, 0.9, 4, 17.0, 12.9, 1.35}, // too long, which is safe
	} {
		load := NewLoad(0)
		load.Workers, load.CV = c.workers, c.cv
		load.Arrivals = c.busy * 20
		got := load.slotWait(20, 0.99)
		if math.Abs(got-c.formula) > 0.01*c.formula+0.01 || got > c.simulated*c.within || got < c.simulated/c.within {
			t.Errorf("%+v: %v s", c, got)
		}
	}
}

func TestStaleVectors(t *testing.T) {
	t.Parallel()
	for _, v := range readVectors(t).Stale {
		if v.ClosedForm == nil {
			continue
		}
		b := Burst{Rows: v.Rows, Drain: v.Drain, StaleShare: v.Kappa, Lease: seconds(v.Lease)}
		p, err := Predict(b)
		if err != nil {
			t.Fatal(err)
		}
		var want int
		if string(v.ClosedForm) == `"does not converge"` {
			if p.Converges || b.Rows < p.CollapseFrom {
				t.Errorf("%+v: %+v, want a burst that does not converge", b, p)
			}
		} else if err := json.Unmarshal(v.ClosedForm, &want); err != nil || p.StaleMessages != want || !p.Converges {
			t.Errorf("%+v: %+v (%v), want %d stale messages", b, p, err, want)
		}
	}
}

func TestPredictLeases(t *testing.T) {
	t.Parallel()
	const never = -1
	for share, want := range map[float64][]int{
		0.01: {368_211, 53_088, 20_160, 10_000, 4000, 0},
		0.1:  {never, 68_006, 21_600, 10_000, 4000, 0},
		1:    {never, never, never, 12_000, 4000, 0},
	} {
		for i, lease := range []time.Duration{60, 300, 600, 900, 1200, 1400} {
			p, err := Predict(Burst{Rows: 28_000, Drain: 20, StaleShare: share, Lease: lease * time.Second})
			if err != nil || p.Converges != (want[i] != never) || (p.Converges && p.StaleMessages != want[i]) {
				t.Errorf("a share of %v under %ds: %+v (%v), want %d stale messages", share, lease, p, err, want[i])
			}
		}
	}
}

func TestCollapseFrom(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		b := Burst{
			Drain: rapid.Float64Range(5, 50).Draw(t, "drain"), StaleShare: rapid.Float64Range(0.3, 2).Draw(t, "share"),
			Lease: seconds(rapid.Float64Range(10, 30).Draw(t, "lease")),
		}
		from := b.collapseFrom()
		for _, c := range []struct {
			rows      int
			converges bool
		}{{from + from/50 + 5, false}, {from - from/20 - 5, true}} {
			b.Rows = c.rows
			if _, converges := b.waves(); converges != c.converges {
				t.Fatalf("%+v collapses from %d rows on, and converges: %t", b, from, converges)
			}
		}
	})
}
