package web

import (
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/sizing"
)

// Lane compares how long messages of a lane wait in the queue with its queue lease.
type Lane struct {
	advice.Lane
	QueueLease float64        `json:"queue_lease_seconds"`
	Advice     *advice.Report `json:"advice"`            // null if Missing says why
	Missing    string         `json:"missing,omitempty"` // what the advice lacks
	Plan       *Plan          `json:"plan,omitempty"`
}

func lanes(r *request) (any, error) {
	names, err := ops.Lanes(r.Context(), r.Store)
	if err != nil {
		return nil, err
	}
	var all []*Lane
	for _, name := range names {
		lane, _, err := r.measure(name)
		if err != nil {
			return nil, err
		}
		all = append(all, lane)
	}
	return all, nil
}

func lane(r *request) (any, error) {
	lane, slots, err := r.measure(r.PathValue("lane"))
	if err != nil {
		return nil, err
	}
	lane.Plan, err = r.plan(lane, slots)
	return lane, err
}

// measure does what the command size --live does. It also returns the slots of the workers.
func (r *request) measure(name string) (lane *Lane, slots int, err error) {
	running, err := ops.Measure(r.Context(), r.Store, r.Queue, name)
	if err != nil {
		return nil, 0, err
	}
	measured := advice.Lane{
		Lane: name, Observed: sizing.Observe(running.Running), Limits: running.Limits, AtLimit: running.AtLimit,
	}
	lane = &Lane{Lane: measured, QueueLease: running.Lease.Seconds()}
	load := lane.Load
	load.Lease = running.Lease
	lane.Advice, err = advice.New(load, &lane.Lane)
	switch {
	case err == nil:
		lane.Advice.Live = nil // the lane has the same values
	case errors.Is(err, sizing.ErrNoDrain), errors.Is(err, sizing.ErrFewSamples):
		lane.Missing = fmt.Sprintf("%s of this lane have ended, and a measurement needs 30",
			words.Count(lane.Runs, "run", "runs"))
	case errors.Is(err, advice.ErrIdle):
		lane.Missing = "the queue was always empty, so the rate of the workers is unknown until rows wait"
	default:
		lane.Missing = err.Error()
	}
	return lane, running.Slots, nil
}

// Share returns a time as a share of the picture that compares the waits with the lease.
func (l *Lane) Share(seconds float64) string {
	return fmt.Sprintf("%.1f", 100*seconds/max(l.QueueLease, l.WaitP99, l.OldestWait))
}

// step is a line of the arithmetic.
type step struct{ Text, Result string }

// arithmetic returns the steps from the load to the recommended lease.
func arithmetic(r *advice.Report) []step {
	rows := float64(r.Load.Backlog)
	drain, low := r.Load.Drain, r.LowDrain
	division := fmt.Sprintf("%s rows ÷ %s rows/s", advice.Count(r.Load.Backlog), rounded(drain))
	steps := []step{{division, advice.Short(r.MinLease)}}
	if low < drain {
		slower := fmt.Sprintf("if workers are %.0f %% slower: ÷ %s rows/s", 100-100*low/drain, rounded(low))
		steps = append(steps, step{slower, advice.Short(rows / low)})
	}
	return append(steps,
		step{"more for runs of different lengths, later arrivals and the relay", "+ " + advice.Short(r.Wait-rows/low)},
		step{"longest wait of the last row", advice.Short(r.Wait)},
		step{"queue lease, rounded up", advice.Length(r.Lease)})
}
