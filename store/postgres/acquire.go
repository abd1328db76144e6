package postgres

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/spare"
)

// acquire is the way of all calls to the server: the pool, or else its spare connection. It also returns the store for
// statements on that connection.
func (o *operations) acquire(ctx context.Context) (conn *pgxpool.Conn, on *operations, err error) {
	on = o.needingPool(false)
	on.onSpare = false
	switch {
	case o.needsPool:
		conn, err = o.pool.Acquire(ctx)
	case o.slow:
		conn, err = spare.AcquireForSlowSearch(ctx, o.pool)
	default:
		conn, on.onSpare, err = spare.Acquire(ctx, o.pool)
	}
	return conn, on, err
}

// acquireForTx is acquire for a transaction with several calls.
func (o *operations) acquireForTx(ctx context.Context) (*pgxpool.Conn, error) {
	if depth := txchain.Depth(ctx); depth > 0 {
		return spare.AcquireSecond(ctx, o.pool, depth)
	}
	if o.needsPool {
		return o.pool.Acquire(ctx)
	}
	return spare.AcquireForTx(ctx, o.pool)
}

// needingPool returns the store for a call that must not get a spare connection, if needed is true. That applies to the
// program's own transactions, because Waybill's steps would wait behind them.
func (o *operations) needingPool(needed bool) *operations {
	changed := *o
	changed.needsPool = needed
	return &changed
}

func (o *operations) asSlowSearch() *operations {
	changed := *o
	changed.slow = true
	return &changed
}

func (o *operations) PoolFullSince() time.Time { return spare.FullSince(o.pool) }

func (o *operations) PoolActivity() (last port.PoolActivity) {
	last.HandedOutAt, last.TimedOutAt = spare.Activity(o.pool)
	return last
}

// RoomForRuns sets no limit, because a worker refuses to start with more slots than the pool can serve.
func (o *operations) RoomForRuns() port.Room { return port.Room{} }

func (o *operations) FreeConnection() {}

// takeTurn keeps the housekeeping of an idle store on few connections. Call leave when the connection is free again.
func (o *operations) takeTurn(ctx context.Context) (leave func()) {
	if o.tx != nil {
		return func() {}
	}
	return o.quiet.Enter(ctx, func() int {
		if stat := o.pool.Stat(); stat.TotalConns() < stat.MaxConns() {
			return int(stat.TotalConns())
		}
		return math.MaxInt // it can't grow, and the spare connection has its own waits
	})
}

// maxTries limits how often a call is sent if it conflicts with other transactions.
const maxTries = 5

// sendAlone is send outside of a transaction. The limits of the spare connection never fail it, because callers would
// blame their rows.
func (o *operations) sendAlone(ctx context.Context, statements []statement) error {
	defer o.takeTurn(ctx)()
	for try := 1; ; {
		conn, on, err := o.acquire(ctx)
		if err != nil {
			return err
		}
		err = on.sendOn(ctx, conn, statements)
		switch {
		case on.onSpare && sqlState(err) == lockNotAvailable: // it waits again behind the other calls
		case on.onSpare && sqlState(err) == cancelled: // by searchLimitSQL
			o = o.asSlowSearch()
		case isConflict(err) && try < maxTries:
			try++
		default:
			return err
		}
	}
}

// searchLimitSQL ends a search that would keep the spare connection for long. Relays make only quick ones.
const searchLimitSQL = `SELECT set_config('statement_timeout', '200ms', true)`

// sendOn sends statements with their settings, and releases the connection.
func (o *operations) sendOn(ctx context.Context, conn *pgxpool.Conn, statements []statement) error {
	defer release(ctx, conn)
	if !o.onSpare && !o.strict.Load() {
		return pgxSession{conn}.send(ctx, append([]statement{o.settings(ctx)}, statements...))
	}
	first, err := o.beginOn(ctx, conn)
	if err != nil {
		return err
	}
	if o.onSpare && o.plans == customPlans {
		first = append(first, exec(searchLimitSQL))
	}
	return pgxSession{conn}.send(ctx, slices.Concat(first, statements, []statement{exec(`COMMIT`)}))
}

// beginOn returns the first statements of a transaction. It is READ COMMITTED, because with a stricter default the
// calls of several relays and workers would fail each other.
func (o *operations) beginOn(ctx context.Context, conn *pgxpool.Conn) (first []statement, err error) {
	if !o.onSpare {
		return []statement{exec(`BEGIN ISOLATION LEVEL READ COMMITTED`), o.settings(ctx)}, nil
	}
	_, err = conn.Exec(ctx, spare.BeginSQL)
	return []statement{o.settings(ctx)}, err
}

// release ends an open transaction first, because the pool would otherwise close the connection.
func release(ctx context.Context, conn *pgxpool.Conn) {
	if idle := conn.Conn().PgConn().TxStatus() == 'I'; !idle {
		_, _ = conn.Exec(ctx, `ROLLBACK`)
	}
	conn.Release()
}
