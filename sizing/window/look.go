package window

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/store"
)

const (
	longestMargin = 5 * time.Second // longer than it takes to send a batch

	// longestHold is how long a message may wait for workers before its row is claimed
	// again in any case. Probes find lost messages much earlier.
	longestHold = 24 * time.Hour
)

// LookAt returns when the next look is due.
func (w *Window) LookAt(now time.Time) time.Time {
	if w.lookNow {
		return time.Time{}
	}
	return w.sized.LookAt(now)
}

// Ask returns the ids of the rows that Look needs, or none if nothing waits.
func (w *Window) Ask() []int64 { return w.sized.Ask() }

// Look finds out which messages still wait. rows are the current rows with the ids that
// Ask returned; deleted ones are missing.
func (w *Window) Look(now time.Time, rows []waybill.Row) {
	if taken := w.sized.Look(now, rows); !taken.IsZero() {
		w.passed = clock.Latest(w.passed, taken)
		w.quiet.taken(now, !w.full())
	}
	w.lookNow = false
}

// Lane learns from the rows that workers run now, whichever relay enqueued them. What was
// enqueued well before one of them is lost if no worker took it.
func (w *Window) Lane(now time.Time, lane store.Lane) {
	if lane.TakenAt.After(w.takenAt) {
		w.takenAt = lane.TakenAt
		w.taken(now, !w.full())
	}
	if lane.Expired && !w.expired {
		w.lookNow = true // a probe may be due
	}
	w.expired = lane.Expired
	w.idle++
	if !lane.TakenAt.IsZero() {
		w.idle = 0
	}
	w.lost = w.passed
	if lane.EnqueuedAt.After(w.invalid) {
		w.passed = clock.Latest(w.passed, lane.EnqueuedAt)
	}
	if !w.rules.Unordered {
		w.sized.Forget(w.lostBefore().After)
	}
}

// Hold returns which expired rows must not be claimed yet, because their messages may
// still wait in the queue: see store.ClaimRequest.
func (w *Window) Hold() (maxWait time.Duration, passed time.Time) {
	if w.rules.Unordered {
		return 0, time.Time{}
	}
	return w.rules.Lease + longestHold, w.lostBefore()
}

// lostBefore returns the time before which no enqueued message can still wait.
func (w *Window) lostBefore() time.Time {
	if w.lost.IsZero() {
		return w.lost
	}
	return w.lost.Add(-min(longestMargin, w.rules.Lease/4))
}
