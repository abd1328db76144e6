package river

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// settings is a statement that changes settings for one transaction.
type settings string

const (
	// byIndex turns off plans that read or sort all jobs. The statistics of a queue are often
	// outdated, and a connection keeps the plan that it made while the table was small.
	byIndex settings = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`
	// byIndexNoFlush also commits without waiting for the disk.
	byIndexNoFlush = byIndex + `, set_config('synchronous_commit', 'off', true)`
)

// query sends the settings and a statement in one round trip and one transaction.
func query[T any](ctx context.Context, pool *pgxpool.Pool, with settings, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	var batch pgx.Batch
	var found []T
	batch.Queue(string(with))
	batch.Queue(sql, args...).Query(func(rows pgx.Rows) (err error) {
		found, err = pgx.CollectRows(rows, scan)
		return err
	})
	if err := pool.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}
	return found, nil
}
