package limit_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/flow/limit"
)

var noon = time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)

func TestCheck(t *testing.T) {
	t.Parallel()
	for l, want := range map[limit.Limit]string{
		{}:                    "<nil>",
		{Rate: limit.MinRate}: "<nil>",
		{Concurrency: limit.MaxConcurrency, Rate: limit.MaxRate, Burst: limit.MaxBurst}: "<nil>",

		{Concurrency: -1}:                       "concurrency -1",
		{Concurrency: limit.MaxConcurrency + 1}: "concurrency 10001",
		{Rate: -1}:                              "a rate of",
		{Rate: limit.MinRate / 2}:               "a rate of",
		{Rate: math.Inf(1)}:                     "a rate of",
		{Rate: math.NaN()}:                      "a rate of",
		{Rate: 1, Burst: -1}:                    "burst -1",
		{Rate: 1, Burst: limit.MaxBurst + 1}:    "burst 10001",
		{Rate: limit.MinRate, Burst: 11}:        "burst 11 is more than ten years",
	} {
		if err := l.Check(); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%+v: %v, want %s", l, err, want)
		}
	}
}

func TestSize(t *testing.T) {
	t.Parallel()
	for l, want := range map[limit.Limit]int{{Rate: 0.1}: 1, {Rate: 2.9}: 2, {Rate: 200}: 200, {Rate: 1e6}: limit.MaxBurst, {Rate: 200, Burst: 3}: 3} {
		if got := l.Size(); got != want || l.Whole().Free(limit.Bucket{}) != want {
			t.Errorf("%+v has the size %d and allows %d runs, want %d", l, got, l.Whole().Free(limit.Bucket{}), want)
		}
	}
}

func TestLateClaimsLoseNothingOfTheRate(t *testing.T) {
	t.Parallel()
	const late, length = 70 * time.Millisecond, time.Minute
	for _, rate := range []float64{2, 5, 10, 19, 50, 1000} {
		l, b, runs := limit.Limit{Rate: rate}, limit.Bucket{}, 0
		for now := noon; now.Sub(noon) <= length+late; now = now.Add(l.Until(b, 1) + late) {
			b = l.Refill(b, now)
			n := l.Free(b)
			b, runs = l.Spend(b, n, now), runs+n
		}
		if want := rate * length.Seconds(); float64(runs) < want || float64(runs) > want+rate/5+1 {
			t.Errorf("a rate of %g allowed %d runs in %s", rate, runs, length)
		}
	}
}

func TestClaimsWithAndWithoutTheWholeSizeShareARate(t *testing.T) {
	t.Parallel()
	l, b, runs := limit.Limit{Rate: 50}, limit.Bucket{}, 0
	for i := range 1000 {
		next, now := []limit.Limit{l, l.Whole()}[i%2], noon.Add(time.Duration(i)*10*time.Millisecond)
		b = next.Refill(b, now)
		n := next.Free(b)
		b, runs = next.Spend(b, n, now), runs+n
	}
	if runs < 500 || runs > 505 {
		t.Errorf("%d runs in 10s", runs)
	}
}

func TestNoRate(t *testing.T) {
	t.Parallel()
	l := limit.Limit{Concurrency: 2}
	b := l.Spend(l.Refill(limit.Bucket{Used: 5, At: noon}, noon), 100, noon)
	if b != (limit.Bucket{}) || l.Free(b) != math.MaxInt || l.Until(b, 100) != 0 {
		t.Errorf("the bucket is %+v", b)
	}
	if l.None() || (limit.Limit{Rate: 1}).None() || !(limit.Limit{}).None() {
		t.Error("None is wrong")
	}
}

// A caller that waits for Until gets its run, and so the whole rate.
func TestUntil(t *testing.T) {
	t.Parallel()
	for _, l := range []limit.Limit{{Rate: 200}, {Rate: 3, Burst: 1}, {Rate: 100.0 / 60}, {Rate: 7.0 / 86400, Burst: 5}, {Rate: limit.MinRate}} {
		const runs = 100
		now, b := noon, l.Spend(limit.Bucket{}, l.AtOnce(), noon)
		for range runs {
			wait := l.Until(b, 1)
			if early := l.Free(l.Refill(b, now.Add(wait*9/10))); early != 0 {
				t.Fatalf("%+v allows %d runs before %s", l, early, wait)
			}
			now = now.Add(wait)
			if b = l.Refill(b, now); l.Free(b) != 1 {
				t.Fatalf("%+v allows %d runs after %s", l, l.Free(b), wait)
			}
			b = l.Spend(b, 1, now)
		}
		if got := runs / now.Sub(noon).Seconds(); math.Abs(got/l.Rate-1) > 0.001 {
			t.Errorf("%+v reaches a rate of %g", l, got)
		}
	}
}

func TestNoPeriodHasMoreThanRateAndBurst(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for _, l := range []limit.Limit{{Rate: 20}, {Rate: 0.7}, {Rate: 5, Burst: 2}} {
		var starts []time.Time
		now, b := noon, limit.Bucket{}
		for range 300 {
			now = now.Add(time.Duration(math.Pow(random.Float64(), 4) * float64(3*time.Second)))
			b = l.Refill(b, now)
			n := random.IntN(l.Free(b) + 1)
			for b = l.Spend(b, n, now); n > 0; n-- {
				starts = append(starts, now)
			}
		}
		for last := range starts {
			for first := range last {
				if period := starts[last].Sub(starts[first]); float64(last-first+1) > l.Rate*period.Seconds()+float64(l.Size())+0.001 {
					t.Fatalf("%+v allows %d runs in %s", l, last-first+1, period)
				}
			}
		}
	}
}

func TestRefillAfterAChange(t *testing.T) {
	t.Parallel()
	slow, used := limit.Limit{Rate: 1}, limit.Bucket{Used: 1000, At: noon}
	if got := slow.Until(slow.Refill(used, noon), 1); got != time.Second {
		t.Errorf("after a lower limit, the next run waits %s", got)
	}
	if got := slow.Until(slow.Refill(used, noon.Add(-time.Hour)), 1); got != time.Second {
		t.Errorf("after the clock was set back, the next run waits %s", got)
	}
	if got := slow.Refill(used, noon.Add(time.Hour)); got != (limit.Bucket{}) {
		t.Errorf("after an hour, the bucket is %+v", got)
	}
}
