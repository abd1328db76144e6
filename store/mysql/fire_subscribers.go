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
// pool reads the revision, and the program's transaction gets no further statement.

const revisionSQL = `SELECT COALESCE(sum(revision), 0) FROM waybill_subscription`

// subscribers returns the subscriptions that were committed before the call.
func (s *step) subscribers() (*subscription.Subscribers, error) {
	var revision []int64
	if err := s.readCommitted(sqldb.Query(&revision, scan.One, revisionSQL)); err != nil {
		return nil, err
	}
	remembered := sqldb.Remembered[atomic.Pointer[subscription.Subscribers]](s.db)
	if known := cmp.Or(remembered.Load(), &subscription.Subscribers{}); known.Revision == revision[0] {
		return known, nil
	}
	var all []subscription.Row
	if err := s.readCommitted(sqldb.Query(&all, subscription.ScanRow, subscription.SelectRows(s.db))); err != nil {
		return nil, err
	}
	known := subscription.NewSubscribers(all)
	remembered.Store(known)
	return known, nil
}

// deliveriesOf returns the deliveries and placeholders of plans, with the index of its plan as the event of each. It must
// follow the locks of ordered keys. Otherwise a delivery could pass the placeholder of the key's previous holder.
func (s *step) deliveriesOf(plans []*waybill.Plan) (all []newDelivery, err error) {
	known := &subscription.Subscribers{}
	if subscription.CanHavePlaceholders(plans) {
		if known, err = s.subscribers(); err != nil {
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
