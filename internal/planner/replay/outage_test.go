package replay

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/stores"
)

// One slot has a run of a second every other second, and something happens from second 100 to 140.
func TestAnOutageIsFoundAndLeftOut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		outcome, deferredAs string // of the runs in that time, if there are any
		isOutage            bool
	}{
		"unavailable": {"deferred", "unavailable", true},
		"errors":      {"retry", "", true},
		"a pause":     {"", "", true},
		"snoozes":     {"deferred", "snoozed", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores.Each(t, func(t *testing.T, db *stores.Database) {
				b, free := setup(db), 0
				for due := 100; due < 140 && c.outcome != ""; due += 2 {
					b.add(due, c.outcome, due, due, due)
				}
				for due := 0; due < 300; due += 2 {
					if due == 100 {
						free = 140
					}
					free = max(free, due) + 1
					b.add(due, "succeeded", due, free-1, free)
				}
				trace := b.read(t, budget{1000, 1000})
				if c.deferredAs != "" {
					db.Exec(fmt.Sprintf("UPDATE #history SET deferred_as = '%s' WHERE outcome = 'deferred'", c.deferredAs))
					trace, _ = OfLane(t.Context(), b.store, trace.Lane, trace.Start, time.Time{})
				}
				got, want := fmt.Sprintf("%v", trace.Outages), "[]"
				if c.isOutage {
					want = "[{{100 140} mail}]"
				}
				wait, compared := trace.Demand(1, 0).Waits(all(1), 0.99).Long, trace.Compare(all(1), 0.99, 0)
				if got != want || (c.isOutage && (wait > 0 || compared.Measured > 1 || compared.Deliveries < 100)) {
					t.Errorf("the outages are %s, want %s; the p99 wait is %g s, and %+v", got, want, wait, compared)
				}
			})
		})
	}
}

// The destination is back at second 140, and new deliveries start at once. The failed ones return at second 170.
func TestAnOutageLastsUntilItsFailedDeliveriesAreBack(t *testing.T) {
	t.Parallel()
	trace := &Trace{Length: 300, Receivers: make([]Receiver, 1), Outages: []Outage{{Period: Period{100, 140}}}}
	for due := 0.0; due < 300; due += 2 {
		job := Job{Due: due, Run: 1, delivery: int64(due) + 1}
		switch {
		case due >= 100 && due < 140:
			retry := job
			retry.Kind, retry.Due, retry.Waited = Retry, 170, (due-100)/2
			job.inOutage, trace.Jobs = true, append(trace.Jobs, retry)
		case due >= 170 && due < 210:
			job.Waited = (210 - due) / 2
		}
		trace.Jobs = append(trace.Jobs, job)
	}
	if c := trace.Compare(all(1), 0.99, 0); c.Measured > promptly || c.Deliveries < 90 {
		t.Errorf("got %+v, want only the deliveries that the outage hasn't held up", c)
	}
}
