package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/store"
)

// Claims take the oldest rows first. If more arrive than a limit or an order lets through, the oldest are always about to
// expire. They use up the limit and then expire in the queue, so nothing runs at all. A fixed margin doesn't solve that,
// because a queue can take a millisecond or ten seconds. So the relay follows one old row at a time. Only when such a row
// has expired in the queue does it ask claims to give up on the rows that have too little time left for that wait.
//
// That margin cancels work which might have succeeded, so it has to go away again. Only the waits of rows that workers
// have taken count as evidence. The relay's own cancellations don't, because any margin causes some.

const (
	followGap = time.Second // between two lookups of a followed row
	// shortestWindow leaves workers enough messages even if they only poll their queue once a second.
	shortestWindow = 2 * time.Second
	// slowShrink is the part of the margin that one row can take away while there is a backlog.
	slowShrink = 64
)

// margin is what a relay has learned about the wait of a receiver's rows in the queue.
type margin struct {
	followed         store.Claimed // zero if there is none
	sentAt, lookedAt time.Time

	minTimeLeft time.Duration // see store.ClaimRequest
	measuredAt  time.Time     // when the relay last saw the wait of a followed row
	expiredAt   time.Time     // when it last saw one that had expired in the queue
}

// isRecent reports whether something that the relay saw at that time still says anything about the queue.
func (e *expiring) isRecent(at time.Time) bool { return time.Since(at) <= max(e.after, time.Minute) }

// follow notes the rows of a claim. Without a margin, rows that have most of their time left cost no lookup.
func (e expiry) follow(rows []store.Claimed) {
	for _, row := range rows {
		r := e.receivers[row.Receiver]
		if r != nil && !e.isTooLate(row) && r.followed.DeliveryID == 0 && (r.minTimeLeft > 0 || r.timeLeft(row) < r.after/2) {
			r.followed, r.sentAt, r.lookedAt = row, time.Now(), time.Now()
		}
	}
}

// updateExpiryMargins reads the followed rows, and learns from those that workers have taken. It ignores an error,
// because the claim after it reports a database that is down.
func (r *Relay) updateExpiryMargins(ctx context.Context) {
	for _, e := range r.expiry.receivers {
		if r.expiry.refused || !e.isRecent(e.measuredAt) {
			e.minTimeLeft = 0
		}
		if e.followed.DeliveryID == 0 || time.Since(e.lookedAt) < followGap {
			continue
		}
		rows, _ := r.store.Lookup(ctx, []int64{e.followed.DeliveryID})
		e.lookedAt = time.Now()
		if len(rows) == 1 && rows[0].Status == waybill.Queued && time.Since(e.sentAt) < e.after {
			continue
		}
		if len(rows) == 1 && !rows[0].TakenAt.IsZero() && !r.expiry.refused {
			e.learn(rows[0])
		}
		e.followed = store.Claimed{}
	}
}

// learn takes the followed row after a worker has taken it.
func (e *expiring) learn(row waybill.Row) {
	wait, left := max(row.TakenAt.Sub(row.EnqueuedAt), 0), e.timeLeft(e.followed)
	if wait >= e.after { // that is an outage, in which no other row would have done better
		return
	}
	e.measuredAt = time.Now()
	var needed time.Duration
	if e.isRecent(e.expiredAt) {
		needed = e.allowFor(wait)
	}
	switch {
	case wait >= left, row.Status == waybill.Cancelled && left <= e.leastMargin():
		// The first such wait only starts a small margin, because it may be the restart of a worker.
		e.minTimeLeft, e.expiredAt = max(e.minTimeLeft, needed, e.allowFor(0)), time.Now()
	case left < (e.after+e.minTimeLeft)/2:
		// Behind a backlog, another row takes the place of each one that is cancelled, so a wide margin costs little.
		e.minTimeLeft = min(e.minTimeLeft, max(needed, wait, e.minTimeLeft-e.minTimeLeft/slowShrink))
	default:
		e.minTimeLeft = min(e.minTimeLeft, needed)
	}
}

// leastMargin is the time that a row needs to get from the take to the start of its run.
func (e *expiring) leastMargin() time.Duration { return min(time.Second, e.after/10) }

// allowFor returns the margin for a wait. That is about twice as long, because waits vary.
func (e *expiring) allowFor(wait time.Duration) time.Duration {
	return max(e.leastMargin(), min(2*wait, wait+(e.after-wait)/2))
}

// minTimeLeft lists the receivers that have a margin, or whose rows are being dropped.
func (e expiry) minTimeLeft() (byReceiver map[string]time.Duration) {
	for key, r := range e.receivers {
		if e.refused || (r.minTimeLeft == 0 && !r.isDropping()) {
			continue
		}
		if byReceiver == nil {
			byReceiver = map[string]time.Duration{}
		}
		byReceiver[key] = r.minTimeLeft
	}
	return byReceiver
}

// maxWait returns the default of Config.MaxWait. A receiver with a Flow can only have a few messages in the queue, so
// their wait behind other work decides how many of its deliveries run before they expire.
func (e expiry) maxWait(lease time.Duration) time.Duration {
	wait := window.DefaultMaxWait(lease)
	for _, r := range e.receivers {
		if r.hasFlow {
			wait = min(wait, max(r.after/10, shortestWindow))
		}
	}
	return wait
}
