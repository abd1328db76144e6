package sizing

import (
	"cmp"
	"errors"
	"math"
	"sort"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// Slots returns the smallest number of slots with which a backlog ends within a time, at the load's confidence. It
// returns 0 if no number is enough, because a single run can take longer or the rate limit is too low. The load needs
// Run, or Drain and Workers. Unless the drain was measured, the result includes a reserve of a tenth. It also includes
// the slots that workers keep free for their other receivers, assuming the default of 10 slots for each worker.
//
// With a time of 0, the slots are for the arrivals alone. At the confidence, these wait no longer than one average
// run, or one second if runs are shorter.
func Slots(load Load, within time.Duration) (int, error) {
	return slotsFor(load, value{"within", within.Seconds(), 0}, func(other *Load) bool {
		if within == 0 {
			return other.slotWait(other.Drain, other.Confidence) <= max(1, float64(other.Workers)/other.Drain)
		}
		return other.latestEnd(other.lowDrain()) <= within.Seconds()
	})
}

// SlotsForWait is like [Slots], but returns the slots with which deliveries start within a wait. The load's Confidence
// is the share of them that have to. It assumes that they arrive independently of each other, so traffic with bursts
// needs more.
func SlotsForWait(load Load, wait time.Duration) (int, error) {
	return slotsFor(load, value{"wait", wait.Seconds(), 1e-9}, func(other *Load) bool {
		_, long := other.arrivalWaits()
		ahead := other.Confidence * float64(other.Backlog)
		long = max(long, (ahead-float64(other.Workers))/other.lowDrain())
		if other.RateLimit > 0 {
			long = max(long, (ahead-atOnce(other.RateLimit))/other.RateLimit)
		}
		return long <= wait.Seconds()
	})
}

func slotsFor(load Load, goal value, fits func(*Load) bool) (int, error) {
	if load.Workers == 0 && load.Drain == 0 {
		load.Workers = 1 // gives the drain of a slot
	}
	if err := load.complete(); err != nil && !errors.Is(err, ErrArrivals) { // more slots can keep up
		return 0, err
	}
	if err := check(goal, value{"workers", float64(load.Workers), 1}); err != nil {
		return 0, err
	}
	runsOf := func(slots int) int { return share.Runs(slots, share.DefaultSlots, load.Receivers) }
	return share.SlotsFor(load.fewestWorkers(fits), runsOf), nil
}

func (l *Load) latestEnd(drain float64) float64 {
	return l.end(drain, l.Confidence) + l.slotWait(drain, l.Confidence)
}

// end returns the seconds until the backlog is gone, at a confidence. That includes the rows that arrive until then.
func (l *Load) end(drain, confidence float64) float64 {
	slots, rows := cmp.Or(l.Drain*l.Run.Seconds(), float64(max(1, l.Workers))), float64(l.Backlog) // slots that are busy
	run, rate := slots/drain, limited(drain, l.RateLimit)
	arrived := func(rate float64) float64 { return l.Arrivals * rows / (rate - l.Arrivals) }
	lastStartAt := func(rate, cv float64) float64 {
		deviation := math.Sqrt((rows+arrived(rate))*cv*cv + arrived(rate)) // of the work, in average runs
		return (rows + max(0, normalQuantile(confidence))*deviation) / (rate - l.Arrivals)
	}
	lastStart := 0.0
	if rows > slots*(1+1e-9) || l.Arrivals > 0 {
		lastStart = lastStartAt(drain, l.CV)
	}
	if l.RateLimit > 0 { // it starts runs evenly, however long they take
		lastStart = max(lastStart, lastStartAt(l.RateLimit, 0))
	}
	poll := min(1, rows) * l.Relay.Seconds() // a backlog can wait for a poll, but arrivals notify their relay
	return poll + lastStart + run*lastRun(max(1, rows+arrived(rate)), lastStart/run, l.CV, confidence)
}

// lastRun returns how long the slowest run goes on after the last start, if the rows start evenly during a period. It
// decides the end if runs are long. Times are in average runs, and run times are lognormal.
func lastRun(rows, period, cv, confidence float64) float64 {
	late := -math.Log(confidence) // the average number of runs that may go on for longer
	spread := math.Sqrt(math.Log1p(cv * cv))
	beyond := func(t float64) float64 { // the average time for which a run goes on after t
		z := math.Log(t)/spread + spread/2
		return (math.Erfc((z-spread)/math.Sqrt2) - t*math.Erfc(z/math.Sqrt2)) / 2
	}
	period = max(period, 1e-4)
	at := func(step int) float64 { return math.Exp(2e-8 * float64(step)) } // from one run to two billion
	return at(sort.Search(1<<30, func(step int) bool {
		return rows*(beyond(at(step))-beyond(at(step)+period))/period <= late
	}))
}
