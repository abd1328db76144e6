// Package advice says in words and as a chart what package sizing calculates. The command size
// and the dashboard show it.
package advice

import (
	"errors"
	"slices"
	"time"

	"github.com/waybill-go/waybill/sizing"
)

// Report is the advice for a load.
type Report struct {
	sizing.Answer
	Verdict Verdict `json:"verdict,omitempty"` // of the given lease
	Table   []Row   `json:"table,omitempty"`
	Live    *Lane   `json:"live,omitempty"`
}

// Lane has the measurements of a running lane.
type Lane struct {
	Lane string `json:"lane"`
	sizing.Observed
	Limits  string `json:"limits,omitempty"`   // a line for each receiver with deliveries that wait for order or limits
	AtLimit bool   `json:"at_limit,omitempty"` // the lane has no other backlog, so more workers do not help
}

// ErrIdle is returned if only a faster rate than the measured one could make a lease long enough.
var ErrIdle = errors.New("the queue was always empty, so the rate of the workers is unknown: " +
	"measure while rows wait, or give --rate")

// New calculates the advice. live is nil if the load was not measured.
func New(load sizing.Load, live *Lane) (*Report, error) {
	answer, err := sizing.Size(load)
	if err != nil {
		return nil, err
	}
	r := &Report{Answer: answer, Live: live}
	if live != nil && live.AtLimit {
		r.WorkersNeeded = 0
	}
	if load.Lease > 0 {
		r.Verdict = judge(answer)
	}
	if live != nil && live.LowerBound && r.Verdict != LongEnough {
		// Workers may be much faster than the measured rate, so no other verdict is certain.
		return nil, ErrIdle
	}
	return r, nil
}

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
