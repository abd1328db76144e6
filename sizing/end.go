package sizing

import (
	"errors"
	"math"
	"sort"
	"time"
)

// Slots returns the smallest number of slots with which a backlog ends within a time, at the load's confidence. It
// returns 0 if no number is enough, because a single run can take longer or the rate limit is too low. The load needs
// Run, or Drain and Workers.
//
// With a time of 0, the slots are for the arrivals alone. At the confidence, these wait no longer than one average
// run, or one second if runs are shorter.
func Slots(load Load, within time.Duration) (int, error) {
	if load.Workers == 0 && load.Drain == 0 {
		load.Workers = 1 // gives the drain of a slot
	}
	if err := load.complete(); err != nil && !errors.Is(err, ErrArrivals) { // more slots can keep up
		return 0, err
	}
	if err := check(value{"within", within.Seconds(), 0}, value{"workers", float64(load.Workers), 1}); err != nil {
		return 0, err
	}
	return load.fewestWorkers(func(other *Load) bool {
		if within == 0 {
			return other.slotWait(other.Drain, other.Confidence) <= max(1, float64(other.Workers)/other.Drain)
		}
		return other.latestEnd() <= within.Seconds()
	}), nil
}

func (l *Load) latestEnd() float64 { return l.end(l.lowDrain(), l.Confidence) + l.steadyWait() }

// end returns the seconds until the backlog is gone, at a confidence. That includes the rows that arrive until then.
func (l *Load) end(drain, confidence float64) float64 {
	slots, rows := float64(max(1, l.Workers)), float64(l.Backlog)
	run, rate := slots/drain, limited(drain, l.RateLimit)
	arrived := func(rate float64) float64 { return l.Arrivals * rows / (rate - l.Arrivals) }
	lastStartAt := func(rate, cv float64) float64 {
		deviation := math.Sqrt((rows+arrived(rate))*cv*cv + arrived(rate)) // of the work, in average runs
		return (rows + max(0, normalQuantile(confidence))*deviation) / (rate - l.Arrivals)
	}
	lastStart := 0.0
	if rows > slots || l.Arrivals > 0 {
		lastStart = lastStartAt(drain, l.CV)
	}
	if l.RateLimit > 0 { // it starts runs evenly, however long they take
		lastStart = max(lastStart, lastStartAt(l.RateLimit, 0))
	}
	if rows > 0 || l.Arrivals == 0 { // a backlog can wait for a poll, but arrivals notify their relay
		lastStart += l.Relay.Seconds()
	}
	return lastStart + run*lastRun(max(1, rows+arrived(rate)), max(1, rate*run), l.CV, confidence)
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
