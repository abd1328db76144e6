package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/connect/spare"
)

// acquire is the way of all calls to the server: the pool, or else its spare connection. It also returns the store for
// statements on that connection.
func (o *operations) acquire(ctx context.Context) (conn *pgxpool.Conn, on *operations, err error) {
	on = o.needingPool(false)
	if o.needsPool {
		on.onSpare = false
		conn, err = o.pool.Acquire(ctx)
	} else {
		conn, on.onSpare, err = spare.Acquire(ctx, o.pool)
	}
	return conn, on, err
}

// needingPool returns the store for a call that must not get the spare connection, if needed is true. That applies to
// the program's own code, such as a receiver in a transaction. It can take long or wait for the pool, and all other
// calls would wait behind it.
func (o *operations) needingPool(needed bool) *operations {
	changed := *o
	changed.needsPool = needed
	return &changed
}

func (o *operations) PoolFullSince() time.Time { return spare.FullSince(o.pool) }
