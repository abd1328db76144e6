package postgres

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Lane(ctx context.Context, lane string) (store.Lane, error) {
	receivers := column(o.registry.Receivers(lane), func(r *waybill.Receiver) string { return r.Key })
	var lanes []store.Lane
	read := func(r scan.Row, l *store.Lane) error {
		return r.Scan(scan.Time(&l.EnqueuedAt), scan.Time(&l.TakenAt), &l.Expired)
	}
	var pauses []store.Pause
	err := o.send(ctx, query(&lanes, read, laneSQL, receivers, o.oldestClaimed(receivers)),
		query(&pauses, scan.Pause, pausesSQL+` AND lane = $1::text ORDER BY receiver`, lane))
	if err != nil {
		return store.Lane{}, fmt.Errorf("read the state of lane %s: %w", lane, err)
	}
	lanes[0].Pauses = pauses
	return lanes[0], nil
}

// laneSQL reads the rows in flight. It leaves out times in the future, which exist after
// the clock was set back.
const laneSQL = `
SELECT max(enqueued_at) FILTER (WHERE taken_at IS NOT NULL AND enqueued_at <= now()),
       max(taken_at) FILTER (WHERE taken_at <= now()),
       COALESCE(bool_or(taken_at IS NULL AND lease_expires_at <= now()), false)
  FROM waybill.delivery
 WHERE status = 'claimed' AND id >= $2::bigint AND array_position($1::text[], receiver) IS NOT NULL`
