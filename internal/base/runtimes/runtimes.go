// Package runtimes draws random run times, for simulations and for replays of files that don't have any.
package runtimes

import (
	"math"
	"math/rand/v2"
	"time"
)

// Stream is the second half of the generator's seed, which a simulation's other generators must not use.
const Stream = 2

const longest = 100 * 365 * 24 * time.Hour

// Source draws equal times for a cv of 0, exponential ones for a cv of 1, and otherwise lognormal ones.
type Source struct {
	random     *rand.Rand
	mean, cv   float64
	mu, spread float64 // parameters of the lognormal distribution
}

// New returns a Source for a mean in seconds. The same seed gives the same times.
func New(seed uint64, mean, cv float64) Source {
	variance := math.Log1p(cv * cv)
	return Source{
		random: rand.New(rand.NewPCG(seed, Stream)),
		mean:   mean, cv: cv, mu: math.Log(mean) - variance/2, spread: math.Sqrt(variance),
	}
}

// Next returns a run time, multiplied by slowdown.
func (s Source) Next(slowdown float64) time.Duration {
	takes := s.mean
	switch s.cv {
	case 0:
	case 1:
		takes *= s.random.ExpFloat64()
	default:
		takes = math.Exp(s.mu + s.spread*s.random.NormFloat64())
	}
	return time.Duration(math.Round(min(takes*slowdown, longest.Seconds()) * 1e9))
}
