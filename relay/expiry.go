package relay

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// expiry is what a relay knows about the receivers of its lane that have ExpiresAfter.
type expiry struct {
	receivers map[string]*expiring // nil if there are none
	total     int                  // how many rows this relay has cancelled as expired
	refused   bool                 // the database didn't accept the last cancellations
	failedAt  time.Time            // when a transaction with a claim and its cancellations last failed
	stale     int                  // how many rows the last claim had, if it was full and all of them had expired
}

// expiring is a receiver with ExpiresAfter.
type expiring struct {
	after   time.Duration
	hasFlow bool
	margin

	droppedAt   time.Time // when this relay last cancelled one of its rows
	loggedAt    time.Time
	unlogged    int   // expiries since then
	lastExpired int64 // among them
}

func (e *expiring) timeLeft(row store.Claimed) time.Duration {
	if row.DueAt.IsZero() { // the store doesn't tell
		return e.after
	}
	return row.DueAt.Add(e.after).Sub(row.ClaimedAt)
}

func newExpiry(registry *waybill.Registry, lane string) (e expiry) {
	for _, receiver := range registry.Receivers(lane) {
		if receiver.ExpiresAfter == 0 {
			continue
		}
		if e.receivers == nil {
			e.receivers = map[string]*expiring{}
		}
		e.receivers[receiver.Key] = &expiring{after: receiver.ExpiresAfter, hasFlow: receiver.Flow != nil}
	}
	return e
}

func (e expiry) isTooLate(row store.Claimed) bool {
	receiver := e.receivers[row.Receiver]
	return receiver != nil && (row.TooLate || receiver.timeLeft(row) <= 0)
}

// cancellations are the rows of a claim that were too late, and what has become of them.
type cancellations struct {
	rows    []store.Claimed
	acks    []store.Ack
	results []store.AckResult
}

// cancel cancels the rows that are too late, and returns the others. It also returns a row that keeps crashing workers,
// because that has to fail and block its ordered key, unless the store has already passed over it.
func (r *Relay) cancel(ctx context.Context, in store.Store, rows []store.Claimed) (rest []store.Claimed, c cancellations, err error) {
	for _, row := range rows {
		if r.expiry.isTooLate(row) && (row.TooLate || !r.crashes(row)) {
			c.rows, c.acks = append(c.rows, row), append(c.acks, r.expiry.receivers[row.Receiver].ack(row))
		} else {
			rest = append(rest, row)
		}
	}
	if len(c.acks) > 0 {
		c.results, err = in.Ack(ctx, slices.Clone(c.acks))
	}
	return rest, c, err
}

func (e *expiring) ack(row store.Claimed) store.Ack {
	left := e.timeLeft(row)
	if left <= 0 || row.DueAt.IsZero() {
		return record.Expiry(row.Message, e.after)
	}
	age := (e.after - left).Truncate(time.Millisecond)
	if age > time.Second {
		age = age.Truncate(time.Second)
	}
	ack := record.Expiry(row.Message, age) // an expiry is recognized by the beginning of its text
	ack.Error += fmt.Sprintf(", and was cancelled early because the rest of its %s seemed too short to get through the queue", e.after)
	return ack
}

// cancelExpired cancels the rows that have expired, and returns the others. It also returns those that it couldn't
// cancel, for example without a grant, because a worker checks the expiry too.
func (r *Relay) cancelExpired(ctx context.Context, rows []store.Claimed) []store.Claimed {
	if !slices.ContainsFunc(rows, r.expiry.isTooLate) {
		return rows
	}
	rest, cancelled, err := r.cancel(context.WithoutCancel(ctx), r.store, rows)
	if err != nil && !r.expiry.refused {
		r.log.Warn("expired deliveries not cancelled, so they are left to the workers", "error", err)
	}
	if r.expiry.refused = err != nil; r.expiry.refused {
		return rows
	}
	r.reportCancelled(cancelled)
	for i, row := range cancelled.rows {
		if cancelled.results[i] == store.Busy {
			rest = append(rest, row)
		}
	}
	return rest
}

// reportCancelled counts cancellations that are committed.
func (r *Relay) reportCancelled(c cancellations) {
	for i, row := range c.rows {
		receiver := r.expiry.receivers[row.Receiver]
		receiver.droppedAt = time.Now()
		switch c.results[i] {
		case store.Cancelled:
			r.tally.Add(store.Tally{Receiver: row.Receiver, Cancelled: 1})
		case store.Recorded:
			r.expiry.total++
			receiver.unlogged, receiver.lastExpired = receiver.unlogged+1, row.DeliveryID
			r.tally.Add(record.Tally(row.Receiver, c.acks[i]))
			if r.config.Hooks.Expired != nil {
				r.config.Hooks.Expired(r.config.Lane, row)
			}
		}
	}
	r.logExpired(expiryLogGap)
}

// expiryLogGap keeps a stale backlog from flooding the log.
const expiryLogGap = 10 * time.Second

// logExpired writes one line for all new expiries of each receiver whose last line is at least gap old.
func (r *Relay) logExpired(gap time.Duration) {
	for key, e := range r.expiry.receivers {
		if e.unlogged > 0 && time.Since(e.loggedAt) >= gap {
			r.log.Warn("delivery expired", "deliveries", e.unlogged, "delivery_id", e.lastExpired, "receiver", key,
				"expires_after", e.after.String())
			e.unlogged, e.loggedAt = 0, time.Now()
		}
	}
}

// extraClaims limits the claims in a row that leave out other receivers, so that a stale backlog doesn't stop the lane.
// They end sooner once they have cancelled largestStaleClaim rows, because a claim that drops in bulk takes much longer.
const extraClaims = 20

// extraClaim gives receivers with limits another claim if expired rows have used up their part of the last one. In a busy
// lane, the others would fill the room in the queue first, and these receivers might never reach their fresh rows.
type extraClaim struct {
	receivers []string
	inARow    int
	tooLate   int // rows of those claims
}

// after returns the extra claim that follows a claim of rows, or the zero value.
func (last extraClaim) after(rows []store.Claimed) extraClaim {
	next := extraClaim{inARow: last.inARow + 1, tooLate: last.tooLate}
	for _, row := range rows {
		if !row.TooLate {
			continue
		}
		if next.tooLate++; !slices.Contains(next.receivers, row.Receiver) {
			next.receivers = append(next.receivers, row.Receiver)
		}
	}
	if next.receivers == nil || next.inARow > extraClaims || next.tooLate >= largestStaleClaim {
		return extraClaim{}
	}
	return next
}
