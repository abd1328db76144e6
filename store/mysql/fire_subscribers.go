package mysql

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/relayed"
	"github.com/waybill-go/waybill/internal/engine/subscription"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// The other stores compare the revision of the subscriptions inside Fire's INSERT. At REPEATABLE READ, such a subquery
// would lock the table until the program commits. A plain read would start the snapshot, or use an old one. So the side
// pool reads the revision. Later calls use that answer for subscription.KnownInMySQLFor, so a busy program has no further
// round trip. A new subscriber waits that long before its relay starts.

const revisionSQL = `SELECT COALESCE(sum(revision), 0) FROM waybill_subscription`

// knownSubscribers has the subscriptions that were committed before a time of this machine.
type knownSubscribers struct {
	*subscription.Subscribers
	at time.Time
}

// subscribers returns subscriptions that are younger than maxAge.
func (s *step) subscribers(maxAge time.Duration) (*subscription.Subscribers, error) {
	remembered := sqldb.Remembered[atomic.Pointer[knownSubscribers]](s.db)
	known := *cmp.Or(remembered.Load(), &knownSubscribers{Subscribers: &subscription.Subscribers{}})
	if time.Since(known.at) < maxAge {
		return known.Subscribers, nil
	}
	known.at = time.Now()
	var revision []int64
	if err := s.readCommitted(sqldb.Query(&revision, scan.One, revisionSQL)); err != nil {
		return nil, err
	}
	if known.Revision != revision[0] {
		var all []subscription.Row
		if err := s.readCommitted(sqldb.Query(&all, subscription.ScanRow, subscription.SelectRows(s.db))); err != nil {
			return nil, err
		}
		known.Subscribers = subscription.NewSubscribers(all)
	}
	remembered.Store(&known)
	return known.Subscribers, nil
}

// deliveriesOf returns the deliveries and placeholders of plans, with the index of its plan as the event of each. With
// ordered keys it reads the subscriptions again, after their locks. Otherwise a delivery could pass the placeholder of the
// key's previous holder.
func (s *step) deliveriesOf(plans []*waybill.Plan, hasOrderedKeys bool) (all []newDelivery, err error) {
	known, maxAge := &subscription.Subscribers{}, subscription.KnownInMySQLFor
	if hasOrderedKeys {
		maxAge = 0
	}
	if subscription.CanHavePlaceholders(plans) {
		if known, err = s.subscribers(maxAge); err != nil {
			return nil, fmt.Errorf("read the subscriptions: %w", err)
		}
	}
	for i, plan := range plans {
		placeholders, rest := known.Placeholders(s.db.registry, plan, relayed.From(s.ctx).OnBehalf(), time.Now())
		for _, planned := range rest.Deliveries {
			all = append(all, newDelivery{PlannedDelivery: planned, event: int64(i)})
		}
		for _, placeholder := range placeholders {
			all = append(all, newDelivery{PlannedDelivery: placeholder.PlannedDelivery, event: int64(i), key: placeholder.Key})
		}
	}
	return all, nil
}
