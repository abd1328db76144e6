// Package sizing calculates how many worker slots a backlog needs, and when it will be cleared. For relays that run
// without a window, it also calculates the queue lease, which is how long a message may wait in the queue before the
// relay sends it again. The commands "bridge size" and "bridge simulate" give you the same answers, so you only need
// this package to get them in Go, for example to test your settings. docs/sizing-models.md explains the model.
//
//	load := sizing.NewLoad(28_000)
//	load.Workers, load.Run = 20, time.Second
//	answer, err := sizing.Size(load)
//	answer.Lease // 1590 seconds
//
// [Slots] tells you how many slots you need to meet a deadline, and [Predict] what happens if a lease is too short.
// [Simulate] simulates a lane, with or without failures, and [Observe] evaluates measurements from a running one.
//
// A small change in the input only causes a small change in the answer. As long as a tenth of the capacity is free,
// 0.1% more arrivals won't change any time by more than 5% of the longest time in the answer, apart from rounding to
// whole rows, slots and leases. If the arrivals use up the whole capacity, [Size] returns [ErrArrivals].
package sizing

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/flow/share"
)

// Errors of Size, Predict and Simulate.
var (
	ErrInvalid    = errors.New("the value is out of range")
	ErrNoDrain    = errors.New("the workers don't finish any deliveries, so a backlog never clears")
	ErrArrivals   = errors.New("the workers can't keep up with the arrivals, so a backlog never clears: add slots")
	ErrFewSamples = errors.New("the throughput was measured on fewer than 30 runs")
	ErrTooLong    = errors.New("the time is longer than 100 years")
)

const (
	minSamples = 30
	typedShare = 0.9 // advised slots and leases rely on this share of a drain that was not measured
	longest    = 100 * 365 * 24 * time.Hour

	// FullSlot is the StaleCost if a stale message takes as long as a run, for example
	// because a rate limit counts every message.
	FullSlot time.Duration = -1
)

// Load describes the backlog and the workers of a lane. NewLoad sets the defaults.
type Load struct {
	Backlog int // rows ahead of the last one

	// Drain is the number of rows that all workers settle per second while they have work.
	// Zero means Workers ÷ Run.
	Drain   float64
	Samples int           // settled rows in the measurement of Drain; 0 if it was not measured
	Workers int           // runs at the same time in all processes, so without spare slots; 0 is unknown
	Run     time.Duration // average time of a run; 0 is unknown
	CV      float64       // standard deviation of the run time ÷ its average

	// Receivers is how many receivers each worker has, which decides how many of its slots it keeps free. Only [Slots]
	// and [SlotsForWait] use it. NewLoad assumes three or more, which costs the most.
	Receivers int

	Arrivals   float64 // rows per second that become due later
	Confidence float64 // share of such backlogs in which the last row starts in time

	RateLimit float64 // runs that may start per second, however many workers there are; 0 is no limit

	Relay time.Duration // from the time a row is due until its message is in the queue

	// StaleCost is the time that a worker spends on a stale message, or FullSlot. A message
	// is stale if a relay claimed its row again before a worker received the message.
	StaleCost time.Duration
	Lease     time.Duration // the queue lease to judge; 0 means the recommended one
}

// NewLoad returns a load with the defaults of relays. Set Drain, or Workers and Run.
func NewLoad(backlog int) Load {
	return Load{
		Backlog: backlog, CV: 1, Confidence: 0.99, Relay: 1100 * time.Millisecond, StaleCost: 5 * time.Millisecond,
		Receivers: share.SeveralReceivers,
	}
}

// complete calculates missing values from others, and checks all values.
func (l *Load) complete() error {
	if err := check(
		value{"backlog", float64(l.Backlog), 0}, value{"drain", l.Drain, 0}, value{"workers", float64(l.Workers), 0},
		value{"run", l.Run.Seconds(), 0}, value{"cv", l.CV, 0}, value{"arrivals", l.Arrivals, 0},
		value{"relay", l.Relay.Seconds(), 0}, value{"lease", l.Lease.Seconds(), 0}, value{"samples", float64(l.Samples), 0},
		value{"rate limit", l.RateLimit, 0},
	); err != nil {
		return err
	}
	if !(l.Confidence > 0 && l.Confidence < 1) {
		return fmt.Errorf("confidence %g: %w", l.Confidence, ErrInvalid)
	}
	if l.Drain == 0 && l.Run > 0 {
		l.Drain = float64(l.Workers) / l.Run.Seconds()
	}
	switch {
	case l.Drain == 0:
		return ErrNoDrain
	case l.Samples > 0 && l.Samples < minSamples:
		return ErrFewSamples
	case l.Workers == 0 && l.Run > 0:
		l.Workers = max(1, int(math.Round(l.Drain*l.Run.Seconds())))
	}
	if l.Arrivals >= limited(l.sureDrain(), l.RateLimit) {
		return ErrArrivals
	}
	return nil
}

// limited returns the rows per second that a rate limit leaves of a drain.
func limited(drain, limit float64) float64 { return min(drain, cmp.Or(limit, drain)) }

// lowDrain returns the drain that advised slots and leases rely on. Forecasts have no such reserve, because with one
// they would be endless when arrivals take nine tenths of the drain.
func (l *Load) lowDrain() float64 {
	if l.Samples == 0 {
		return typedShare * l.Drain
	}
	return l.sureDrain()
}

// sureDrain returns the drain less the error of its measurement, at the confidence.
func (l *Load) sureDrain() float64 {
	if l.Samples == 0 {
		return l.Drain
	}
	deviation := normalQuantile(l.Confidence) * max(l.CV, 1) / math.Sqrt(float64(l.Samples))
	return l.Drain * min(max(0.5, 1-deviation), 1)
}

// staleShare returns the cost of a stale message as a share of a run.
func (l *Load) staleShare() float64 {
	if l.StaleCost == FullSlot {
		return 1
	}
	return l.StaleCost.Seconds() * l.Drain / float64(max(1, l.Workers))
}

// value is a number with its minimum.
type value struct {
	name   string
	number float64
	least  float64
}

func check(values ...value) error {
	for _, v := range values {
		if !(v.number >= v.least) || math.IsInf(v.number, 1) {
			return fmt.Errorf("%s %g: %w", v.name, v.number, ErrInvalid)
		}
	}
	return nil
}
