package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Migrate creates, updates or repairs the tables, and reports whether it changed anything.
// Several processes may call it at once, and it can be repeated after any failure. Programs of
// earlier releases can keep running, except those of format 1: see docs/operate/upgrade.md.
//
// If the schema exists, the role needs the right to create tables in it, and none to create
// schemas. If the role may not update tables that this release can use, Migrate only logs a warning.
func Migrate(ctx context.Context, pool *pgxpool.Pool, opts ...Options) (changed bool, err error) {
	options, err := optionsOf(opts)
	if err != nil {
		return false, fmt.Errorf("migrate: %w", err)
	}
	for range maxChanges {
		var before schema.State
		err := change(ctx, pool, options, func(tx changeTx) (err error) {
			before, err = migrateOnce(ctx, tx, schema.Postgres(options.Namespace))
			return err
		})
		switch {
		case sqlState(err) == noPermission && before.Err() == nil:
			options.Logger.WarnContext(ctx, "the tables keep their older format: run `bridge migrate` as their owner",
				"schema", options.Namespace, "format", before.Format, "error", err)
			return changed, nil
		case err != nil:
			return changed, fmt.Errorf("migrate schema %q: %w", options.Namespace, withDependents(err))
		case before.Current():
			return changed, nil
		}
		changed = true
		before.LogMigrated(options.Logger.With("schema", options.Namespace))
	}
	return changed, fmt.Errorf("migrate schema %q: the tables keep needing repairs: "+
		"migrate again when their restore or replication has ended", options.Namespace)
}

// Migrate calls the function Migrate with the store's pool and options.
func (s *Store) Migrate(ctx context.Context) (changed bool, err error) {
	o := s.operations
	if o.tx != nil {
		return false, errors.New("migrate: the store is inside a transaction: use the store that WithTx was called on")
	}
	return Migrate(ctx, o.pool, Options{Namespace: o.namespace, Timeout: o.timeout, Logger: o.logger})
}

const (
	// maxChanges is more than the number of steps.
	maxChanges = 100
	// stepTimeout limits a step, which can try several times to get its locks.
	stepTimeout = time.Minute
	// copyTimeout limits the step from format 1, which copies all rows.
	copyTimeout = 24 * time.Hour
)

// migrateOnce makes the repairs, or else the next step. It returns the state that it found.
func migrateOnce(ctx context.Context, tx changeTx, namespace schema.Postgres) (schema.State, error) {
	if err := checkEnvironment(ctx, tx); err != nil {
		return schema.State{}, err
	}
	state, err := namespace.Inspect(func(text string) (found []string, err error) {
		err = tx.run(ctx, query(&found, scan.One, text))
		return found, err
	})
	if err != nil {
		return schema.State{}, err
	}
	for _, repair := range state.Repairs {
		if err := tx.run(ctx, exec(repair.SQL)); err != nil {
			return state, err
		}
	}
	if len(state.Repairs) > 0 || state.Current() {
		return state, nil
	}
	steps, err := nextSteps(ctx, tx, namespace, state.Format)
	if err != nil {
		return state, err
	}
	timeout := stepTimeout
	if state.Format == 1 {
		timeout = copyTimeout
	}
	// The commit is in the same request, so that a client that hangs holds no lock.
	return state, tx.runLong(ctx, timeout, exec(schema.Script(steps)+"COMMIT AND CHAIN"))
}

// nextSteps returns the steps of one transaction. That is a single one while programs can use the
// tables, because its locks last until the commit.
func nextSteps(ctx context.Context, tx changeTx, namespace schema.Postgres, format int) ([]schema.Step, error) {
	if format >= schema.Oldest {
		return namespace.Steps(format)[:1], nil
	}
	var exists []bool
	if err := tx.run(ctx, query(&exists, scan.One, schemaExistsSQL, string(namespace))); err != nil {
		return nil, err
	}
	if exists[0] { // even CREATE SCHEMA IF NOT EXISTS needs the right to create schemas
		return namespace.Steps(format), nil
	}
	return namespace.StepsWithSchema(format), nil
}

const schemaExistsSQL = `SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = $1::text)`

// withDependents names the application's views and foreign keys that stop a step.
func withDependents(err error) error {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == "2BP01" {
		return fmt.Errorf("%w: %q: remove that view or key, migrate, and create it again", err, refusal.Detail)
	}
	return err
}

// checkEnvironment refuses a database that no store could use. The migration itself works
// with any encoding of the connection.
func checkEnvironment(ctx context.Context, tx changeTx) error {
	var found []environment
	if err := tx.run(ctx, query(&found, scanEnvironment, environmentSQL)); err != nil {
		return err
	}
	found[0].client = "UTF8"
	return found[0].check()
}

// Schema returns the SQL that Migrate runs on an empty database. It names its schema in each
// statement, and leaves the transaction and the session to its caller.
func Schema(opts ...Options) (string, error) {
	options, err := optionsOf(opts)
	if err != nil {
		return "", err
	}
	return schema.Script(schema.Postgres(options.Namespace).StepsWithSchema(0)), nil
}

// Drop deletes the schema with everything in it.
func Drop(ctx context.Context, pool *pgxpool.Pool, opts ...Options) error {
	options, err := optionsOf(opts)
	if err != nil {
		return fmt.Errorf("drop: %w", err)
	}
	if err := change(ctx, pool, options, func(tx changeTx) error {
		return tx.run(ctx, exec(fmt.Sprintf(`DROP SCHEMA IF EXISTS "%s" CASCADE`, options.Namespace)))
	}); err != nil {
		return fmt.Errorf("drop schema %q: %w", options.Namespace, err)
	}
	return nil
}
