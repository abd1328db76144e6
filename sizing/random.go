package sizing

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Each use of random numbers has its own source, so that the uses do not affect each other.
const (
	forArrivals = iota + 1
	forRuns
	forFaults
)

func random(seed, use uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, use)) }

// dueTimes returns the sorted due times of all rows.
func (s *Simulation) dueTimes() []time.Duration {
	if s.DueAt != nil {
		return slices.Sorted(slices.Values(s.DueAt))
	}
	times := make([]time.Duration, s.Rows)
	arriving := int(s.Arrivals * s.Run.Seconds() / float64(s.Workers) * float64(s.Rows))
	if s.Steady {
		times = nil
		arriving = s.Rows
	}
	random := random(s.Seed, forArrivals)
	at := 0.0
	for range arriving {
		at += random.ExpFloat64() / s.Arrivals
		times = append(times, seconds(at))
	}
	return times
}

// runs generates the durations of runs.
type runs struct {
	random     *rand.Rand
	mean, cv   float64
	mu, spread float64 // parameters of the lognormal distribution
}

func newRuns(seed uint64, mean, cv float64) runs {
	variance := math.Log1p(cv * cv)
	return runs{
		random: random(seed, forRuns), mean: mean, cv: cv, mu: math.Log(mean) - variance/2, spread: math.Sqrt(variance),
	}
}

func (r runs) next(slowdown float64) time.Duration {
	takes := r.mean
	switch r.cv {
	case 0:
	case 1:
		takes *= r.random.ExpFloat64()
	default:
		takes = math.Exp(r.mu + r.spread*r.random.NormFloat64())
	}
	return seconds(takes * slowdown)
}
