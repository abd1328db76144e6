package outage

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// If every success woke all parked deliveries, the backlog of one dead tenant would run again and again. So a success
// only counts if that delivery was itself unavailable since the last wake. And if it only failed briefly, it doesn't wake
// those that have been failing for much longer, which have their own probes.

const (
	// blip is the longest failure that counts as brief.
	blip = time.Minute
	// wakeGap is the shortest time between two wakes.
	wakeGap = 500 * time.Millisecond
	// wakeRows is how many deliveries one transaction wakes, and how many successes are checked at a time.
	wakeRows = 500
)

// recovery collects the successes that can wake deliveries.
type recovery struct {
	reach     time.Duration // it wakes those that began to fail within this time; 0 means all
	succeeded []int64       // deferred deliveries, since the last check
	wokeAt    time.Time     // by the database's clock
}

// noteSuccess needs the lock.
func (to *destination) noteSuccess(d *waybill.Delivery) {
	to.succeededAt = time.Now()
	if d.DeferredAt.IsZero() || !to.canWake() {
		return
	}
	r := &to.outages
	if deferredFor(d) < blip {
		r = &to.blips
	}
	if len(r.succeeded) < wakeRows {
		r.succeeded = append(r.succeeded, d.ID)
	}
	to.changed.Send()
}

// wakeAfterSuccesses keeps the successes for the next call if it fails.
func (to *destination) wakeAfterSuccesses() (failed bool) {
	for _, r := range []*recovery{&to.outages, &to.blips} {
		to.mu.Lock()
		succeeded := r.succeeded
		to.mu.Unlock()
		if len(succeeded) == 0 {
			continue
		}
		if err := to.wake(r, succeeded); err != nil {
			to.warnings.Warn("waiting deliveries not woken, trying again", "error", err)
			return true
		}
		to.mu.Lock()
		r.succeeded = r.succeeded[len(succeeded):]
		to.mu.Unlock()
	}
	return false
}

func (to *destination) wake(r *recovery, succeeded []int64) error {
	ctx := to.writes
	failedAt, err := to.table.LastUnavailable(ctx, succeeded)
	// The margin is for an outcome that wasn't committed yet during the last wake.
	if err != nil || failedAt.IsZero() || failedAt.Before(r.wokeAt.Add(-wakeGap)) {
		return err
	}
	began, err := to.store.Now(ctx)
	if err != nil {
		return err
	}
	since, longest := time.Unix(0, 0), longestPark
	if r.reach > 0 {
		since, longest = began.Add(-r.reach), parkFactor*r.reach
	}
	for {
		stepBegan := time.Now()
		parked, err := to.parked(ctx, longest)
		if err != nil {
			return err
		}
		ids, err := to.table.Next(ctx, parked, since, began, wakeRows)
		if err != nil {
			return err
		}
		woken, err := to.table.Wake(ctx, parked, ids)
		if err != nil {
			return err
		}
		if woken == 0 && len(ids) > 0 { // they are locked, probably by another worker's wake; a later success tries again
			return nil
		}
		if len(ids) < wakeRows {
			r.wokeAt = began
			return nil
		}
		clock.Sleep(ctx, time.Since(stepBegan)) // leaves half of the time to other writers, because SQLite only has one
	}
}
