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
	if err := o.urgently().send(ctx, query(&ids, scan.One, extendSQL, args)); err != nil {
		return false, fmt.Errorf("extend the lease of delivery %d: %w", claim.DeliveryID, err)
	}
	return len(ids) > 0, nil
}

// The application and its receivers can hold all connections of the pool for longer than a lease. A finished run would
// then run again, and its process would count as killed. So the calls that prevent this are urgent: if the pool has
// nothing for them, they open one spare connection outside of it.

// fullPoolWait is how long an urgent call waits for a full pool. Otherwise a busy pool would cost a login each time.
const fullPoolWait = 100 * time.Millisecond

// spareLockWaitSQL keeps a locked row from delaying the other calls that need the spare connection.
const spareLockWaitSQL = `SELECT set_config('lock_timeout', '100ms', true)`

// urgently returns the store for calls that may use the spare connection.
func (o *operations) urgently() *operations {
	changed := *o
	changed.urgent = true
	return &changed
}

func (o *operations) sendUrgent(ctx context.Context, statements []statement) error {
	wait := time.Second // for a login or a ping, or if the pool fills right now
	if pool := o.pool.Stat(); pool.AcquiredConns()+pool.ConstructingConns() == pool.MaxConns() {
		wait = fullPoolWait
	}
	waiting, cancel := context.WithTimeout(ctx, min(wait, o.timeout/4))
	defer cancel()
	conn, err := o.pool.Acquire(waiting)
	if err == nil {
		defer conn.Release()
		return o.sendOn(ctx, pgxSession{conn}, statements...)
	}
	if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if connected, err := o.sendOnSpare(ctx, statements); connected {
		return err
	}
	return o.sendOn(ctx, pgxSession{o.pool}, statements...) // the server or a pooler may allow no further connection
}

// sendOnSpare uses a new connection. There is one at a time, because the server limits them.
func (o *operations) sendOnSpare(ctx context.Context, statements []statement) (connected bool, err error) {
	select {
	case o.spare <- struct{}{}:
		defer func() { <-o.spare }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	connecting, cancel := context.WithTimeout(ctx, o.timeout/4)
	defer cancel()
	conn, err := o.connect(connecting)
	if err != nil {
		return false, err
	}
	defer conn.Close(ctx)
	if err := conn.Ping(connecting); err != nil { // a full pooler accepts the login, and holds the first statement
		return false, err
	}
	return true, o.sendOn(ctx, pgxSession{conn}, append([]statement{exec(spareLockWaitSQL)}, statements...)...)
}
