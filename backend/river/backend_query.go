package river

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/storage/spare"
)

// settings is a statement that changes settings for one transaction.
type settings string

const (
	anyPlan settings = ""
	// byIndex turns off plans that read or sort all jobs. The statistics of a queue are often
	// outdated, and a connection keeps the plan that it made while the table was small.
	byIndex settings = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`
	// byIndexNoFlush also commits without waiting for the disk.
	byIndexNoFlush = byIndex + `, set_config('synchronous_commit', 'off', true)`
)

// readCommitted is the level of all transactions. With a stricter default, workers would fail each other.
var readCommitted = pgx.TxOptions{IsoLevel: pgx.ReadCommitted}

// borrow calls f with a connection of the application's pool, or else with its spare connection.
func (b *Backend) borrow(ctx context.Context, f func(context.Context, *pgxpool.Conn) error) error {
	conn, isSpare, err := spare.Acquire(ctx, b.pool)
	if err != nil {
		return fmt.Errorf("connect to River in %s: %w", b.place(), err)
	}
	defer conn.Release()
	if isSpare {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, spare.Timeout)
		defer cancel()
	}
	return f(ctx, conn)
}

// query is queryOn with a connection of the consumers' pool.
func query[T any](
	ctx context.Context, pool *pgxpool.Pool, with settings, scan pgx.RowToFunc[T], sql string, args ...any,
) ([]T, error) {
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Release()
	return queryOn(ctx, conn, with, scan, sql, args...)
}

// queryOn sends the settings and a statement in one round trip and one transaction.
func queryOn[T any](
	ctx context.Context, conn *pgxpool.Conn, with settings, scan pgx.RowToFunc[T], sql string, args ...any,
) ([]T, error) {
	var batch pgx.Batch
	var found []T
	batch.Queue("BEGIN ISOLATION LEVEL " + string(readCommitted.IsoLevel))
	if with != anyPlan {
		batch.Queue(string(with))
	}
	batch.Queue(sql, args...).Query(func(rows pgx.Rows) (err error) {
		found, err = pgx.CollectRows(rows, scan)
		return err
	})
	batch.Queue("COMMIT")
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		const idle = 'I'
		if conn.Conn().PgConn().TxStatus() != idle { // the pool would close the connection
			_, _ = conn.Exec(ctx, "ROLLBACK")
		}
		return nil, err
	}
	return found, nil
}

const (
	undefinedTable      = "42P01"
	readOnlyTransaction = "25006"
	noPermission        = "42501"
	lockTimedOut        = "55P03"
)

func sqlState(err error) string {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	return ""
}
