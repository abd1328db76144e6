package mysql

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/relayed"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// In the transaction, a read of the subscriptions would lock them or use an old snapshot. So a connection of the store reads
// their revision, and later calls use that answer for subscription.KnownInMySQLFor.

const revisionSQL = `SELECT COALESCE(sum(revision), 0) FROM waybill_subscription`

// knownSubscribers has the subscriptions that were committed before a time of this machine.
type knownSubscribers struct {
	*subscription.Subscribers
	at time.Time
}

// subscribers returns the subscriptions that were committed before a time. Calls that wait together share one read. It gives
// up after a second, because the caller can also read them in its transaction.
func (d *database) subscribers(ctx context.Context, since time.Time) (*subscription.Subscribers, error) {
	remembered := sqldb.Remembered[atomic.Pointer[knownSubscribers]](d)
	load := func() knownSubscribers {
		return *cmp.Or(remembered.Load(), &knownSubscribers{Subscribers: &subscription.Subscribers{}})
	}
	if known := load(); known.at.After(since) {
		return known.Subscribers, nil
	}
	ctx, cancel := firstTry(ctx)
	defer cancel()
	select {
	case d.reading <- struct{}{}:
		defer func() { <-d.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	known := load()
	if known.at.After(since) {
		return known.Subscribers, nil
	}
	known.at = time.Now()
	err := d.lookup(committed).ownStep(ctx, func(s *step) (err error) {
		known.Subscribers, err = s.readSubscribers(known.Subscribers)
		return err
	})
	if err == nil {
		remembered.Store(&known)
	}
	return known.Subscribers, err
}

// readSubscribers reads the rows only if they have changed.
func (s *step) readSubscribers(known *subscription.Subscribers) (*subscription.Subscribers, error) {
	revision, err := query(s, scan.One[int64], revisionSQL)
	if err != nil || revision[0] == known.Revision {
		return known, err
	}
	all, err := query(s, subscription.ScanRow, subscription.SelectRows(s.db))
	return subscription.NewSubscribers(all), err
}

// lockSubscribers reads them in the transaction. Only a read with a lock sees the rows that are newer than its snapshot.
func (s *step) lockSubscribers() (*subscription.Subscribers, error) {
	text := subscription.SelectRows(s.db) + limitSQL(math.MaxInt32) // the program can have set sql_select_limit
	all, err := query(s, subscription.ScanRow, text+s.db.lockSQL(sqldb.ShareLock))
	return subscription.NewSubscribers(all), err
}

// deliveriesOf returns the deliveries and placeholders of plans, with the index of its plan as the event of each. With
// ordered keys it reads the subscriptions again, after their locks. Otherwise a delivery could pass the placeholder of the
// key's previous holder.
func (s *step) deliveriesOf(plans []*waybill.Plan, hasOrderedKeys bool) (all []newDelivery, err error) {
	known, since := &subscription.Subscribers{}, time.Now()
	if !hasOrderedKeys {
		since = since.Add(-subscription.KnownInMySQLFor)
	}
	if subscription.CanHavePlaceholders(plans) {
		known, err = s.db.subscribers(s.ctx, since)
		if err != nil { // the other connection is silent, or the server has refused one
			known, err = s.lockSubscribers()
		}
		if err != nil {
			return nil, fmt.Errorf("read the subscriptions: %w", err)
		}
	}
	for i, plan := range plans {
		placeholders, rest := known.Placeholders(s.db.registry, plan, relayed.From(s.ctx).OnBehalf, time.Now())
		for _, planned := range rest.Deliveries {
			all = append(all, newDelivery{PlannedDelivery: planned, event: int64(i)})
		}
		for _, placeholder := range placeholders {
			all = append(all, newDelivery{PlannedDelivery: placeholder.PlannedDelivery, event: int64(i), key: placeholder.Key})
		}
	}
	return all, nil
}
