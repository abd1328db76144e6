// Package advice says in words and as a chart what package sizing calculates. The command size
// and the dashboard show it.
package advice

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

// Question is what a planner asks.
type Question struct {
	Load      sizing.Load
	Within    time.Duration // the time in which the backlog must end; 0 is any
	Live      *Lane         // nil if the load was not measured
	receivers []Receiver
}

// Report is the advice for a load. The leases and waits of its Answer are for relays without a window.
type Report struct {
	sizing.Answer
	Verdict   Verdict    `json:"verdict,omitempty"` // of the given lease: as a measured lane runs, or else without a window
	Within    float64    `json:"within_seconds,omitempty"`
	Slots     int        `json:"slots_needed,omitempty"` // to end within that time; missing if no number is enough
	Saturated bool       `json:"saturated,omitempty"`    // arrivals take the slots, and the other values leave them out
	Receivers []Receiver `json:"receivers,omitempty"`
	Table     []Row      `json:"table,omitempty"`
	Live      *Lane      `json:"live,omitempty"`

	question Question
	measured bool // Wait is a measured one, because that is longer than the calculated one
}

// Lane has the measurements of a running lane.
type Lane struct {
	Lane string `json:"lane"`
	sizing.Observed
	Limits   string `json:"limits,omitempty"`    // a line for each receiver with deliveries that wait for order or limits
	AtLimit  bool   `json:"at_limit,omitempty"`  // the lane has no other backlog, so more workers do not help
	NoWindow bool   `json:"no_window,omitempty"` // a running relay has no window
}

// ErrIdle is returned if only a faster rate than the measured one could make a lease long enough.
var ErrIdle = errors.New("workers have kept up, so their rate is unknown: " +
	"measure while rows wait, or give --rate")

// New calculates the advice.
func New(q Question) (_ *Report, err error) {
	r, load, live := &Report{Within: q.Within.Seconds(), Receivers: q.receivers, Live: q.Live, question: q}, q.Load, q.Live
	if live != nil && live.LowerBound && (load.Workers > 0 || q.Within != 0) {
		load.Drain, load.Samples, live.LowerBound = 0, 0, false // the slots and the run time say more
	}
	if q.Within != 0 {
		if r.Slots, err = sizing.Slots(load, q.Within); err != nil {
			return nil, err
		}
		if load.Workers == 0 && load.Drain == 0 {
			if load.Workers = r.Slots; r.Slots == 0 {
				return nil, errors.New(r.impossible() + ": allow more time, or give a lower --cv if runs vary less")
			}
		}
	}
	r.Answer, err = sizing.Size(load)
	if errors.Is(err, sizing.ErrArrivals) && (live != nil || q.Within != 0) { // the rest of the advice is still useful
		r.Saturated, load.Arrivals = live == nil || !live.LowerBound, 0
		r.Answer, err = sizing.Size(load)
	}
	if err != nil {
		return nil, err
	}
	if live != nil {
		r.judgeLane(live)
	} else if load.Lease > 0 {
		r.Verdict = judge(r.Answer)
	}
	if live != nil && live.LowerBound && r.Verdict != LongEnough {
		// Workers may be much faster than the measured rate, so no other verdict is certain.
		return nil, ErrIdle
	}
	return r, nil
}

// judgeLane judges the lease of a running lane.
func (r *Report) judgeLane(live *Lane) {
	asMeasured := r.Load.Backlog == live.Queued+live.Due && r.question.Load.Workers == live.Load.Workers
	if wait := max(live.WaitP99, live.OldestWait); asMeasured && wait > r.Wait {
		r.Wait, r.Lease, r.measured = wait, math.Ceil(wait), true
	}
	if live.AtLimit || r.measured {
		r.WorkersNeeded = 0
	}
	r.Verdict = LongEnough // a relay with a window does not send a message again while it waits
	if live.NoWindow {
		r.Verdict = judge(r.Answer)
	}
}

// TooFewSlots reports whether the backlog may not end in time.
func (r *Report) TooFewSlots() bool { return r.Within > 0 && (r.Saturated || r.LatestEnd > r.Within) }

// Verdict rates a lease.
type Verdict string

const (
	LongEnough Verdict = "long enough"
	Tight      Verdict = "tight"
	TooShort   Verdict = "too short"
)

// A lease is tight if messages may wait for more than this share of it.
const tightShare = 0.8

func judge(answer sizing.Answer) Verdict {
	switch {
	case answer.Wait > answer.Judged || !answer.Converges:
		return TooShort
	case answer.Wait > tightShare*answer.Judged:
		return Tight
	}
	return LongEnough
}

// Row is one row of the table that compares leases.
type Row struct {
	Lease float64 `json:"lease_seconds"`
	Holds int     `json:"holds_rows"` // rows that start within the lease
	Note  string  `json:"note,omitempty"`
	sizing.Prediction
}

// commonLeases are candidates for the table, in seconds.
var commonLeases = []float64{1, 5, 10, 30, 60, 300, 600, 900, 1200, 1800, 2700, 3600, 7200, 14400, 28800, 86400}

// Compare adds the table. It compares the recommended and the given lease with up to five
// shorter ones.
func (r *Report) Compare() error {
	below := slices.DeleteFunc(slices.Clone(commonLeases), func(lease float64) bool { return lease >= r.Lease })
	leases := append(below[max(0, len(below)-5):], r.Lease, r.Judged)
	slices.Sort(leases)
	for _, lease := range slices.Compact(leases) {
		load := r.Load
		load.Lease = time.Duration(lease * float64(time.Second))
		other, err := sizing.Size(load)
		if err != nil {
			return err
		}
		row := Row{Lease: lease, Holds: other.MaxBacklog, Prediction: other.Prediction}
		switch lease {
		case r.Lease:
			row.Note = "recommended"
		case r.Judged:
			row.Note = "yours"
		}
		r.Table = append(r.Table, row)
	}
	return nil
}
