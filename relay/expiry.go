package relay

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// expiry is what a relay knows about the receivers of its lane that have ExpiresAfter.
type expiry struct {
	receivers map[string]*expiring // nil if there are none
	refused   bool                 // the database didn't accept the last cancellations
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

// cancelExpired cancels the rows that have expired, and returns the others. It also returns those that it couldn't
// cancel, for example without a grant, because a worker checks the expiry too.
func (r *Relay) cancelExpired(ctx context.Context, rows []store.Claimed) (rest []store.Claimed) {
	if !slices.ContainsFunc(rows, r.expiry.isTooLate) {
		return rows
	}
	var late []store.Claimed
	var acks []store.Ack
	for _, row := range rows {
		if r.expiry.isTooLate(row) {
			late, acks = append(late, row), append(acks, record.Expiry(row.Message, r.expiry.receivers[row.Receiver].after))
		} else {
			rest = append(rest, row)
		}
	}
	results, err := r.store.Ack(context.WithoutCancel(ctx), acks)
	if err != nil && !r.expiry.refused {
		r.log.Warn("expired deliveries not cancelled, so they are left to the workers", "error", err)
	}
	if r.expiry.refused = err != nil; r.expiry.refused {
		return rows
	}
	for i, row := range late {
		switch results[i] {
		case store.Busy:
			rest = append(rest, row)
		case store.Cancelled:
			r.tally.Add(store.Tally{Receiver: row.Receiver, Cancelled: 1})
		case store.Recorded:
			r.log.Warn("delivery expired", "delivery_id", row.DeliveryID, "receiver", row.Receiver,
				"expires_after", r.expiry.receivers[row.Receiver].after.String())
			r.tally.Add(record.Tally(row.Receiver, acks[i]))
			if r.config.Hooks.Expired != nil {
				r.config.Hooks.Expired(r.config.Lane, row)
			}
		}
	}
	return rest
}

// extraClaims limits the claims in a row that leave out other receivers, so that a stale backlog doesn't stop the lane.
const extraClaims = 20

// extraClaim gives receivers with limits another claim if expired rows have used up their part of the last one. In a busy
// lane, the others would fill the room in the queue first, and these receivers might never reach their fresh rows.
type extraClaim struct {
	receivers []string
	inARow    int
}

// after returns the extra claim that follows a claim of rows, or the zero value.
func (last extraClaim) after(rows []store.Claimed) (next extraClaim) {
	for _, row := range rows {
		if row.TooLate && last.inARow < extraClaims && !slices.Contains(next.receivers, row.Receiver) {
			next = extraClaim{append(next.receivers, row.Receiver), last.inARow + 1}
		}
	}
	return next
}
