package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/connect/spare"
	"github.com/waybill-go/waybill/internal/sqldb"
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

// maxTries limits how often a call is sent if it conflicts with other transactions.
const maxTries = 5

// sendAlone is send outside of a transaction. The limits of the spare connection never fail it, because callers would
// blame their rows.
func (o *operations) sendAlone(ctx context.Context, statements []statement) error {
	for try := 1; ; {
		conn, on, err := o.acquire(ctx)
		if err != nil {
			return err
		}
		err = on.sendOn(ctx, conn, statements)
		switch {
		case on.onSpare && sqldb.State(err) == sqldb.LockNotAvailable: // it waits again behind the other calls
		case on.onSpare && sqldb.State(err) == cancelled: // it is too slow for that connection
			o = o.needingPool(true)
		case isConflict(err) && try < maxTries:
			try++
		default:
			return err
		}
	}
}

// sendOn sends statements with their settings, and releases the connection.
func (o *operations) sendOn(ctx context.Context, conn *pgxpool.Conn, statements []statement) error {
	defer conn.Release()
	statements = append([]statement{o.settings()}, statements...)
	if o.strict.Load() { // otherwise the calls of several relays and workers fail each other
		statements = slices.Insert(statements, 0, exec(`BEGIN ISOLATION LEVEL READ COMMITTED`))
		statements = append(statements, exec(`COMMIT`))
	}
	return pgxSession{conn}.send(ctx, statements)
}
