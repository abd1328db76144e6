package river

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river/rivermigrate"
)

// Migrate creates or updates River's tables, and reports whether it changed anything.
// Several processes may call it at once.
func Migrate(ctx context.Context, pool *pgxpool.Pool, opts ...Options) (changed bool, err error) {
	b, err := Open(ctx, pool, opts...)
	if err != nil {
		return false, err
	}
	migrator, err := b.migrator()
	if err != nil {
		return false, err
	}
	version, err := b.tablesVersion(ctx, pool)
	if err != nil {
		return false, err
	}
	if version >= len(migrator.AllVersions()) {
		return false, nil
	}
	// A migration fails if another process finishes the same one first. That can happen once
	// per migration.
	for range migrator.AllVersions() {
		if err = b.migrate(ctx, migrator); err == nil {
			return true, nil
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
	if err == nil {
		_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	}
	return err
}
