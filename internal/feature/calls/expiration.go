package calls

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// A message from an Inbox can expire before its first call. If each such row needed its own claim, a receiver that had fallen
// behind once would never catch up. So the worker that has a key's leader cancels the expired rows behind it, page by page.

// Expiry cancels the expired messages that are waiting behind a leader.
type Expiry struct {
	Store    store.Store
	Receiver *waybill.Receiver
	Leader   *waybill.Delivery

	Ack      func(claim waybill.Message, after time.Duration) store.Ack
	Recorded func(*waybill.Delivery, store.Ack)
}

// MakeRoom cancels expired rows until it has seen enough valid ones to fill a call.
func (e Expiry) MakeRoom(ctx context.Context) error {
	_, err := e.cancelPages(ctx)
	return err
}

// PassOn is MakeRoom for a leader that has expired too. The first row that is still valid is about to expire. On a busy or
// limited key, it always would before its own turn, so nothing would ever run. PassOn therefore marks it as if it had been in
// a call, much as a message no longer expires once RabbitMQ has handed it to a consumer. It can't run in the leader's place,
// because the key's order depends on the relay knowing which row is running.
func (e Expiry) PassOn(ctx context.Context) error {
	next, err := e.cancelPages(ctx)
	if err != nil || next == nil || next.Event == nil || stored.Expiration(next.Event.Headers) == 0 || next.DueAt.After(e.Leader.ClaimedAt) {
		return err
	}
	return inTransaction(ctx, e.Store, func(w writer) error {
		earlier := e.Leader.ClaimedAt.Add(-time.Microsecond) // with the leader's own claim, the row would be a follower
		_, err := w.change(w.sql.reserve, []int64{next.ID}, named.Args{"leader": e.Leader.ID, "leader_claimed_at": earlier})
		return err
	})
}

// cancelPages returns the first row that is left, or nil.
func (e Expiry) cancelPages(ctx context.Context) (next *candidate, err error) {
	if e.Leader.Target == "" { // such deliveries don't wait for each other
		return nil, nil
	}
	g := gathering{store: e.Store, db: e.Store.Tables(), receiver: e.Receiver, leader: e.Leader}
	began, after := time.Now(), e.Leader.ID
	for left, bytes := 0, 0; left < e.Receiver.MaxEvents && bytes <= maxBytes; {
		page, err := g.pageWithEvents(ctx, after)
		if err != nil || len(page) == 0 {
			return next, err
		}
		now := e.Leader.ClaimedAt.Add(time.Since(began)).Truncate(time.Microsecond)
		var expired []*waybill.Delivery
		for _, c := range page {
			if after = c.ID; c.hasExpired(now) {
				c.ClaimedBy, c.ClaimedAt = e.Leader.ClaimedBy, now
				expired = append(expired, c.Delivery)
			} else {
				next, left, bytes = cmp.Or(next, &c), left+1, bytes+c.bytes
			}
		}
		if err := e.cancel(ctx, expired); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// pageWithEvents returns the next rows behind the leader. The event of a row is nil if it is missing.
func (g gathering) pageWithEvents(ctx context.Context, after int64) ([]candidate, error) {
	page, err := g.candidates(ctx, after, acksPerStatement)
	var ids []int64
	for bytes := 0; len(ids) < len(page) && bytes < maxBytes; {
		c := page[len(ids)]
		ids, bytes = append(ids, c.Event.ID), bytes+c.bytes
	}
	if len(ids) == 0 {
		return nil, err
	}
	events, err := g.events(ctx, ids)
	for i, id := range ids {
		page[i].Event = events[id]
	}
	return page[:len(ids)], err
}

// hasExpired is false for a row that has been claimed or has been in a call, because a receiver may have seen it.
func (c candidate) hasExpired(now time.Time) bool {
	if c.Event == nil || !c.ClaimedAt.IsZero() || c.lastLeader != 0 {
		return false
	}
	after := stored.Expiration(c.Event.Headers)
	return after > 0 && now.Sub(c.DueAt) >= after
}

// cancel claims and acknowledges rows in one transaction. It leaves out those that another session has locked or changed.
func (e Expiry) cancel(ctx context.Context, expired []*waybill.Delivery) error {
	if len(expired) == 0 {
		return nil
	}
	var rows []int64
	for _, d := range expired {
		rows = append(rows, d.ID)
	}
	var recorded Outcomes
	err := inTransaction(ctx, e.Store, func(w writer) error {
		claimed, err := w.change(w.sql.claimUntried, rows, named.Args{"worker": expired[0].ClaimedBy, "claimed_at": expired[0].ClaimedAt})
		if err != nil {
			return err
		}
		var acks []store.Ack
		for _, d := range expired {
			if claimed[d.ID] {
				acks = append(acks, e.Ack(d.Claim(), stored.Expiration(d.Event.Headers)))
			}
		}
		recorded, err = w.ack(acks)
		return err
	})
	for _, d := range expired {
		if ack, ok := recorded[d.ID]; ok && err == nil {
			e.Recorded(d, ack)
		}
	}
	return err
}

// WasInCall reports whether a delivery has shared a call with others, which doesn't always count as an attempt, or
// whether PassOn has chosen it.
func WasInCall(ctx context.Context, st store.Store, delivery int64) (bool, error) {
	db := st.Tables()
	found, err := sqldb.Find(ctx, db.Planned(), "read the delivery's last call", scan.One[int64], feature.SQL(db).marked,
		named.Args{"id": delivery})
	return len(found) > 0, err
}
