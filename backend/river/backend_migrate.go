package river

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/waybill-go/waybill/internal/base/clock"
)

// Migrate creates or updates River's tables, and reports whether it changed anything. It leaves tables alone that
// have River's migration 6, because they suffice for Waybill and may be the application's. If another tool, such as
// goose, has created older tables, it returns an error and changes nothing.
//
// Several processes may call it at once. It waits for up to a minute for other transactions on the
// tables, and lets new ones pass in that time.
func Migrate(ctx context.Context, pool *pgxpool.Pool, opts ...Options) (changed bool, err error) {
	b, err := newBackend(ctx, pool, opts) // any pool will do
	if err != nil {
		return false, err
	}
	migrator, err := b.migrator()
	if err != nil {
		return false, err
	}
	exist, suffice, err := b.findTables(ctx, pool)
	if err != nil || suffice {
		return false, err
	}
	if exist {
		err := pool.QueryRow(ctx, "SELECT FROM "+b.table("river_migration")+" WHERE version = 2").Scan() // it creates river_job
		if errors.Is(err, pgx.ErrNoRows) || sqlState(err) == undefinedTable {
			return false, fmt.Errorf("the tables of River in %s are old, and another tool has created them: %s", b.place(), useOwnTool)
		}
	}
	// A migration fails if another process finishes the same one first. That can happen once
	// per migration.
	for range migrator.AllVersions() {
		if err = b.migrate(ctx, migrator); err == nil {
			return true, nil
		}
		if sqlState(err) == lockTimedOut {
			err = fmt.Errorf("%w: end the open transactions on River's tables, and migrate again", err)
			break
		}
	}
	return false, fmt.Errorf("migrate River in %s: %w", b.place(), err)
}

func (b *Backend) migrator() (*rivermigrate.Migrator[pgx.Tx], error) {
	return rivermigrate.New(b.driver, &rivermigrate.Config{Schema: b.schema, Logger: slog.New(slog.DiscardHandler)})
}

func (b *Backend) migrate(ctx context.Context, migrator *rivermigrate.Migrator[pgx.Tx]) error {
	// CREATE SCHEMA IF NOT EXISTS needs the right to create schemas even if the schema exists.
	var exists bool
	err := b.pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = $1)`, b.schema).Scan(&exists)
	if err == nil && !exists {
		_, err = b.pool.Exec(ctx, "CREATE SCHEMA "+pgx.Identifier{b.schema}.Sanitize())
	}
	for applied := true; applied && err == nil; {
		deadline := time.Now().Add(lockTries)
		applied, err = b.migrateStep(ctx, migrator)
		for sqlState(err) == lockTimedOut && time.Now().Before(deadline) {
			if !clock.Sleep(ctx, lockPause+rand.N(lockPause)) {
				break
			}
			applied, err = b.migrateStep(ctx, migrator)
		}
	}
	return err
}

const (
	lockTries = time.Minute // for one step
	lockPause = 500 * time.Millisecond
)

// limitLocksSQL makes each try short, because inserts wait behind a request for a lock. Its own lock
// delays no reader or writer, and autovacuum yields to it after deadlock_timeout.
const limitLocksSQL = `
SELECT set_config('lock_timeout', (setting::integer + 1000)::text, true) FROM pg_settings WHERE name = 'deadlock_timeout';
DO $$ BEGIN LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE; EXCEPTION WHEN undefined_table THEN END $$;
SET LOCAL lock_timeout = '200ms'`

// migrateStep applies the next migration, if there is one.
func (b *Backend) migrateStep(ctx context.Context, migrator *rivermigrate.Migrator[pgx.Tx]) (applied bool, err error) {
	err = pgx.BeginTxFunc(ctx, b.pool, readCommitted, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, fmt.Sprintf(limitLocksSQL, b.table("river_job"))); err != nil {
			return err
		}
		//lint:ignore SA1019 River deprecates it because several steps cannot share a transaction.
		result, err := migrator.MigrateTx(ctx, tx, rivermigrate.DirectionUp, &rivermigrate.MigrateOpts{MaxSteps: 1})
		applied = err == nil && len(result.Versions) > 0
		return err
	})
	return applied, err
}
