package river

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
)

// oldestTables is the migration of River that Waybill needs. It does not depend on River's
// version, so that programs with different versions can share the tables.
const oldestTables = 6

// Check returns an error if River's tables are missing or old, or if River does not
// allow the queue's name.
func (b *Backend) Check(ctx context.Context, queue string) error {
	if err := b.validate(queue, 1); err != nil {
		return err
	}
	return b.checkTables(ctx, b.pool)
}

// validate returns River's own error if it does not allow the queue's name or the number
// of slots.
func (b *Backend) validate(queue string, slots int) error {
	_, err := river.NewClient(b.driver, &river.Config{
		Schema: b.schema, Queues: map[string]river.QueueConfig{queue: {MaxWorkers: slots}}, Workers: river.NewWorkers(), Logger: b.riverLog,
	})
	if err != nil {
		return fmt.Errorf("queue %q with %d slots: %w", queue, slots, err)
	}
	return nil
}

func (b *Backend) checkTables(ctx context.Context, pool *pgxpool.Pool) error {
	version, err := b.tablesVersion(ctx, pool)
	if err == nil && version < oldestTables {
		return fmt.Errorf("the tables of River in %s are missing or old: run `bridge migrate` with this backend (migration %d is missing)",
			b.place(), version+1)
	}
	return err
}

// tablesVersion returns the last migration of River's tables, or 0. River's own functions for it
// change their signatures, or fail on tables of a newer River.
func (b *Backend) tablesVersion(ctx context.Context, pool *pgxpool.Pool) (version int, err error) {
	// The column line exists from migration 5 on.
	err = pool.QueryRow(ctx, fmt.Sprintf(`
SELECT coalesce(max(version), 0) FROM %s AS m WHERE coalesce(to_jsonb(m) ->> 'line', 'main') = 'main'`,
		b.table("river_migration"))).Scan(&version)
	const undefinedTable = "42P01"
	if refusal, ok := errors.AsType[*pgconn.PgError](err); err == nil || ok && refusal.Code == undefinedTable {
		return version, nil
	}
	return 0, fmt.Errorf("read River's migrations in %s: %w", b.place(), err)
}
