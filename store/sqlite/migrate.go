package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/storage/schema"
)

// migrateTimeout is long, because the step from format 1 copies all rows. The wait for the write
// lock has the usual limit.
const migrateTimeout = 24 * time.Hour

// migrate creates, updates or repairs the tables in one transaction. Current tables need no write lock, so that
// a process can start while others keep the file busy.
func (d *database) migrate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, migrateTimeout)
	defer cancel()
	namespace := schema.SQLite(d.namespace)
	if found, err := namespace.Inspect(schema.QueryOf(ctx, d.pool)); err == nil && found.Current() {
		return nil
	}
	tx, err := d.pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // does nothing after a commit
	before, err := namespace.Inspect(schema.QueryOf(ctx, tx))
	if err != nil || before.Current() {
		return err
	}
	if err := before.CheckNames(); err != nil {
		return err
	}
	for _, step := range namespace.Steps(before.Format) {
		text, err := schema.Repeatable(step, schema.QueryOf(ctx, tx))
		if err == nil {
			_, err = tx.ExecContext(ctx, text)
		}
		if err != nil {
			return fmt.Errorf("migrate the tables to format %d: %w", step.Format, err)
		}
	}
	before.Repairs, err = repair(ctx, tx, namespace)
	if err != nil {
		return fmt.Errorf("repair the tables: %w", err)
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	log := d.logger.With("path", d.path, "namespace", d.namespace)
	if before.Format == 0 && d.path != memory { // the path may be mistyped
		log.InfoContext(ctx, "created the tables")
	}
	before.LogMigrated(log)
	return nil
}

// repair restores what a copy of the database has lost, and returns what it did.
func repair(ctx context.Context, tx *sql.Tx, namespace schema.SQLite) ([]schema.Repair, error) {
	state, err := namespace.Inspect(schema.QueryOf(ctx, tx))
	if err != nil {
		return nil, err
	}
	for _, repair := range state.Repairs {
		if _, err := tx.ExecContext(ctx, repair.SQL); err != nil {
			return nil, err
		}
	}
	return state.Repairs, nil
}
