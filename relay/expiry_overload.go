package relay

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/window"
	"github.com/waybill-go/waybill/internal/storage/flow"
	"github.com/waybill-go/waybill/store"
)

// Claims take the oldest rows first. If more arrive than a limit or an order lets through, the oldest are always about to
// expire. They use up the limit and then expire in the queue, so nothing runs at all. A fixed margin doesn't solve that,
// because a queue can take a millisecond or ten seconds. So the relay follows one old row at a time. Only when such a row
// has expired in the queue does it ask claims to give up on the rows that have too little time left for that wait.

const (
	followGap = time.Second // between two lookups of a followed row
	// shortestWindow leaves workers enough messages even if they only poll their queue once a second.
	shortestWindow = 2 * time.Second
)

// expiring is a receiver with ExpiresAfter.
type expiring struct {
	after   time.Duration
	hasFlow bool

	followed         store.Claimed // zero if there is none
	sentAt, lookedAt time.Time

	minTimeLeft time.Duration // see store.ClaimRequest
	neededAt    time.Time     // when the last row was too late
}

func (e *expiring) timeLeft(row store.Claimed) time.Duration {
	if row.DueAt.IsZero() { // the store doesn't tell
		return e.after
	}
	return row.DueAt.Add(e.after).Sub(row.ClaimedAt)
}

// follow notes the rows of a claim. Rows that have most of their time left cost no lookup.
func (e expiry) follow(rows []store.Claimed) {
	for _, row := range rows {
		switch r := e.receivers[row.Receiver]; {
		case r == nil:
		case e.isTooLate(row):
			r.neededAt = time.Now()
		case r.followed.DeliveryID == 0 && r.timeLeft(row) < r.after/2+r.minTimeLeft:
			r.followed, r.sentAt, r.lookedAt = row, time.Now(), time.Now()
		}
	}
}

// lookAtFollowed ignores an error, because the claim after it reports a database that is down.
func (r *Relay) lookAtFollowed(ctx context.Context) {
	for _, e := range r.expiry.receivers {
		if r.expiry.refused || time.Since(e.neededAt) > max(e.after, time.Minute) {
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

// learn takes the followed row after a worker has taken it. It allows for twice that row's wait, because waits vary.
func (e *expiring) learn(row waybill.Row) {
	wait, left := row.TakenAt.Sub(row.EnqueuedAt), e.timeLeft(e.followed)
	hasExpired := wait >= left || (row.Status == waybill.Cancelled && left <= flow.OldMargin(e.after))
	if hasExpired && wait < e.after { // a longer wait is an outage, in which no other row would have done better
		e.minTimeLeft = max(e.minTimeLeft, flow.OldMargin(e.after), min(2*wait, wait+(e.after-wait)/2))
		e.neededAt = time.Now()
	}
}

func (e expiry) minTimeLeft() (byReceiver map[string]time.Duration) {
	if e.receivers != nil {
		byReceiver = map[string]time.Duration{}
	}
	for key, r := range e.receivers {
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
