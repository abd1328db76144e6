package outage

import (
	"math"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// If every success woke all parked deliveries, the backlog of one dead tenant would run again and again. So a success
// only counts if that delivery was itself unavailable since the last wake. And if it only failed briefly, it doesn't wake
// those that have been failing for much longer, which have their own probes.
//
// A destination that sheds load accepts a few deliveries after each wake and refuses the rest, and one broken worker has
// the same effect. So a wake of many deliveries is followed by a rest, in which each success only wakes a few. If the
// destination really is back, those succeed too, and the wakes grow quickly.

const (
	// blip is the longest failure that counts as brief.
	blip = time.Minute
	// wakeGap is the shortest time between two wakes.
	wakeGap = 500 * time.Millisecond
	// wakeRows is how many deliveries one transaction wakes, and how many successes are checked at a time.
	wakeRows = 500
	// wakesPerSuccess is the limit during a rest.
	wakesPerSuccess = 4
	// Each rest is twice as long as the last one, unless that ended more than forgetRestAfter ago.
	shortestRest, longestRest = 2 * time.Second, time.Minute
	forgetRestAfter           = 5 * time.Minute
)

// recovery collects the successes that can wake deliveries.
type recovery struct {
	reach     time.Duration // it wakes those that began to fail within this time; 0 means all
	succeeded []int64       // deferred deliveries, since the last check
	wokeAt    time.Time     // by the database's clock
	rest      time.Duration
	restEnds  time.Time
}

func (r *recovery) beginRest() {
	if time.Since(r.restEnds) > forgetRestAfter {
		r.rest = 0
	}
	r.rest = min(max(2*r.rest, shortestRest), longestRest)
	r.restEnds = time.Now().Add(r.rest)
}

// noteSuccess needs the lock. since is zero if the delivery is known not to have been parked.
func (to *destination) noteSuccess(d *waybill.Delivery, since time.Time) {
	to.share.noteAnswer(d)
	if since.IsZero() || !to.canWake {
		return
	}
	r := &to.outages
	if failingFor(d, since) < blip {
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
	failedAt, err := to.table.LastUnavailable(to.writes, succeeded)
	// The margin is for an outcome that wasn't committed yet during the last wake.
	if err != nil || failedAt.IsZero() || failedAt.Before(r.wokeAt.Add(-wakeGap)) {
		return err
	}
	to.mu.Lock()
	to.noteParked() // this wake can leave some behind, and the worker that parked them may be gone
	to.share.partlyDown = false
	to.mu.Unlock()
	few, most := wakesPerSuccess*len(succeeded), math.MaxInt
	if time.Now().Before(r.restEnds) {
		most = few
	}
	woken, err := to.wakeUpTo(r, most)
	if err == nil && woken > few {
		r.beginRest()
	}
	return err
}

func (to *destination) wakeUpTo(r *recovery, most int) (total int, err error) {
	ctx := to.writes
	began, err := to.store.Now(ctx)
	if err != nil {
		return 0, err
	}
	since, longest := time.Unix(0, 0), longestPark
	if r.reach > 0 {
		since, longest = began.Add(-r.reach), parkFactor*r.reach
	}
	for total < most {
		stepBegan, limit := time.Now(), min(wakeRows, most-total)
		parked, err := to.parked(ctx, longest)
		if err != nil {
			return total, err
		}
		ids, err := to.table.Next(ctx, parked, since, began, limit)
		if err != nil {
			return total, err
		}
		woken, err := to.table.Wake(ctx, parked, ids)
		if err != nil {
			return total, err
		}
		total += woken
		if woken == 0 && len(ids) > 0 { // they are locked, probably by another worker's wake; a later success tries again
			return total, nil
		}
		if len(ids) < limit {
			r.wokeAt = began
			return total, nil
		}
		clock.Sleep(ctx, time.Since(stepBegan)) // leaves half of the time to other writers, because SQLite only has one
	}
	return total, nil
}
