package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// extendSQL is the plain statement, except for the time. It is the clock's, because the transaction can be old.
const extendSQL = `
UPDATE waybill.delivery
   SET lease_expires_at = clock_timestamp() + @lease::interval
 WHERE id = @id::bigint AND status = 'claimed'
   AND claimed_by = @claimed_by::text AND claimed_at = @claimed_at::timestamptz
RETURNING id`

func (o *operations) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (held bool, err error) {
	var ids []int64
	args := named.Args{"id": claim.DeliveryID, "claimed_by": claim.ClaimedBy, "claimed_at": claim.ClaimedAt, "lease": lease}
	if err := o.sendSoon(ctx, query(&ids, scan.One, extendSQL, args)); err != nil {
		return false, fmt.Errorf("extend the lease of delivery %d: %w", claim.DeliveryID, err)
	}
	return len(ids) > 0, nil
}

// sendSoon is send for a statement that must not wait for receivers. They can hold all
// connections of the pool for longer than a lease. Then it uses one outside of the pool.
func (o *operations) sendSoon(ctx context.Context, statement statement) error {
	if o.tx != nil {
		return o.send(ctx, statement)
	}
	return o.within(ctx, func(ctx context.Context) error {
		waiting, cancel := context.WithTimeout(ctx, min(time.Second, o.timeout/4))
		defer cancel()
		conn, err := o.pool.Acquire(waiting)
		if err == nil {
			defer conn.Release()
			return o.sendOn(ctx, pgxSession{conn}, statement)
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		return o.sendOutside(ctx, statement)
	})
}

// sendOutside uses a new connection. There is one at a time, because the server limits them.
func (o *operations) sendOutside(ctx context.Context, statement statement) error {
	select {
	case o.spare <- struct{}{}:
		defer func() { <-o.spare }()
	case <-ctx.Done():
		return ctx.Err()
	}
	conn, err := o.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return o.sendOn(ctx, pgxSession{conn}, statement)
}
