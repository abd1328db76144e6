package sizing

import (
	"errors"
	"math"
	"sort"
	"time"
)

// Slots returns the smallest number of slots with which a backlog ends within a time, at the load's confidence. It
// returns 0 if no number is enough, because a single run can take longer. The load needs Run, or Drain and Workers.
func Slots(load Load, within time.Duration) (int, error) {
	if load.Workers == 0 && load.Drain == 0 {
		load.Workers = 1 // gives the drain of a slot
	}
	if err := load.complete(); err != nil && !errors.Is(err, ErrArrivals) { // more slots can keep up
		return 0, err
	}
	if err := check(value{"within", within.Seconds(), 1e-9}, value{"workers", float64(load.Workers), 1}); err != nil {
		return 0, err
	}
	return load.fewestWorkers(func(other *Load) bool { return other.latestEnd() <= within.Seconds() }), nil
}

func (l *Load) latestEnd() float64 { return l.end(l.lowDrain(), l.Confidence) + l.steadyWait() }

// end returns the seconds until the backlog is settled, at a confidence. Arrivals take their share of the drain all
// the time, because receivers and keys take turns: a later row can start before the backlog has ended.
func (l *Load) end(drain, confidence float64) float64 {
	slots, rows := float64(max(1, l.Workers)), float64(l.Backlog)
	spare, run := drain-l.Arrivals, slots/drain
	arrived := l.Arrivals * rows / spare
	lastStart := 0.0
	if rows > slots || l.Arrivals > 0 {
		deviation := math.Sqrt((rows+arrived)*l.CV*l.CV + arrived) // of the work, in average runs
		lastStart = (rows + max(0, normalQuantile(confidence))*deviation) / spare
	}
	return l.Relay.Seconds() + lastStart + run*lastRun(max(1, rows+arrived), slots, l.CV, confidence)
}

// lastRun returns how long the slowest run goes on after the last start, in average runs. It decides the end if runs
// are long. Run times have the distribution of Simulation.CV.
func lastRun(rows, slots, cv, confidence float64) float64 {
	late := -math.Log(confidence) // the average number of runs that may go on for longer
	switch cv {
	case 0:
		return 1
	case 1:
		return max(1, math.Log(min(rows, slots)/late))
	}
	const perRun = 100 // steps of the search
	spread := math.Sqrt(math.Log1p(cv * cv))
	above := func(z float64) float64 { return math.Erfc(z/math.Sqrt2) / 2 }
	steps := sort.Search(math.MaxInt32, func(step int) bool {
		t := float64(step) / perRun
		z := math.Log(t)/spread + spread/2
		// The late runs are at most all that take longer than t, and at most those that busy slots have begun.
		return t >= 1 && min(rows*above(z), slots*(above(z-spread)-t*above(z))) <= late
	})
	return float64(steps) / perRun
}
