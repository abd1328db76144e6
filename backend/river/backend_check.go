package river

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"

	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/storage/spare"
)

// oldestTables is the migration of River that Waybill needs. It does not depend on River's
// version, so that programs with different versions can share the tables.
const oldestTables = 6

// Check returns an error if River's tables are missing or old, or if River does not
// allow the queue's name. It also checks the role's grants and policies, and that the server
// accepts writes and can commit them.
func (b *Backend) Check(ctx context.Context, queue string) error {
	if err := b.validate(queue, 1); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return b.borrow(ctx, b.checkOn)
}

func (b *Backend) checkOn(ctx context.Context, conn *pgxpool.Conn) error {
	// Hidden migrations make the tables seem old. The check of the grants then names all hidden tables together.
	tablesErr := b.checkTables(ctx, conn)
	if tablesErr != nil && !b.hidesMigrations(ctx, conn) {
		return tablesErr
	}
	err := b.checkWrites(ctx, conn)
	if err == nil {
		err = ready.TryQueue(ctx, func(role ready.Role) error { return b.checkGrants(ctx, conn, role) })
	}
	if err == nil {
		err = checkStandby(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("check River in %s: %w", b.place(), err)
	}
	return tablesErr
}

func (b *Backend) hidesMigrations(ctx context.Context, conn *pgxpool.Conn) (hidden bool) {
	err := conn.QueryRow(ctx, "SELECT row_security_active($1::text)", b.table("river_migration")).Scan(&hidden)
	return err == nil && hidden
}

func (b *Backend) checkWrites(ctx context.Context, conn *pgxpool.Conn) error {
	var readOnly bool // true on a standby too
	if err := conn.QueryRow(ctx, "SELECT "+readOnlySQL).Scan(&readOnly); err != nil || !readOnly {
		return err
	}
	b.reconnectAfter(errReadOnly)
	return fmt.Errorf("%w: connect to the primary, or turn default_transaction_read_only off", errReadOnly)
}

// grants omits those of backend_maintain.go, because deliveries continue without them.
var grants = []ready.Grant{
	{Roles: ready.Relay | ready.Worker, Privilege: "SELECT", Table: "river_migration"},
	{Roles: ready.Relay, Privilege: "INSERT", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "SELECT", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "UPDATE", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "SELECT", Table: "river_queue"},
}

func (b *Backend) checkGrants(ctx context.Context, conn *pgxpool.Conn, role ready.Role) error {
	rows, _ := conn.Query(ctx, ready.MissingSQL(grants, role), b.schema) // rows also have its error
	missing, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if len(missing) > 0 {
		return ready.Missing(missing)
	}
	if err != nil {
		return err
	}
	rows, _ = conn.Query(ctx, ready.HiddenSQL, b.schema, ready.Tables(grants), "")
	hidden, err := pgx.CollectRows(rows, pgx.RowToStructByPos[ready.Hidden])
	if err != nil {
		return err
	}
	return ready.CheckHidden(hidden, grants, role)
}

// checkStandby is needed in addition to the store's check, because River's tables can be on another server.
func checkStandby(ctx context.Context, conn *pgxpool.Conn) error {
	setting, err := ready.MissingStandby(func(text string, into ...any) error {
		return conn.QueryRow(ctx, text).Scan(into...)
	})
	if setting != "" {
		return ready.NoStandby(setting)
	}
	return err
}

// validate returns River's own error if it does not allow the queue's name or the number
// of slots.
func (b *Backend) validate(queue string, slots int) error {
	_, err := river.NewClient(b.driver, &river.Config{
		Schema:  b.schema,
		Queues:  map[string]river.QueueConfig{queue: {MaxWorkers: slots}},
		Workers: river.NewWorkers(),
		Logger:  b.log,
	})
	if err != nil {
		return fmt.Errorf("queue %q with %d slots: %w", queue, slots, err)
	}
	return nil
}

// rowReader is a pool or a connection.
type rowReader interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func (b *Backend) checkTables(ctx context.Context, db rowReader) error {
	version, err := b.tablesVersion(ctx, db)
	if err == nil && version < oldestTables {
		return fmt.Errorf("the tables of River in %s are missing or old: "+
			"run `bridge migrate` with this backend (migration %d is missing)", b.place(), version+1)
	}
	return err
}

// tablesVersion returns the last migration of River's tables, or 0. River's own functions for it
// change their signatures, or fail on tables of a newer River.
func (b *Backend) tablesVersion(ctx context.Context, db rowReader) (version int, err error) {
	// The column line exists from migration 5 on.
	err = db.QueryRow(ctx, fmt.Sprintf(`
SELECT coalesce(max(version), 0) FROM %s AS m WHERE coalesce(to_jsonb(m) ->> 'line', 'main') = 'main'`,
		b.table("river_migration"))).Scan(&version)
	switch {
	case err == nil || sqlState(err) == undefinedTable:
		return version, nil
	case sqlState(err) == noPermission:
		err = fmt.Errorf("%w: grant the role the permissions of docs/postgres.md", err)
	}
	return 0, fmt.Errorf("read River's migrations in %s: %w", b.place(), err)
}

// After a switchover, open connections can still lead to the old primary. Reading succeeds
// there and finds no new jobs, so the listener and Depth ask whether it accepts writes.
const readOnlySQL = `current_setting('transaction_read_only')::boolean`

var errReadOnly = errors.New("the server accepts no writes")

// reconnectInterval limits how often connections are replaced, because every call fails during a switchover.
const reconnectInterval = 3 * time.Second

// reconnectAfter replaces the connections of both pools if the error is from a read-only server.
func (b *Backend) reconnectAfter(err error) {
	if !errors.Is(err, errReadOnly) && sqlState(err) != readOnlyTransaction {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.reconnectedAt) < reconnectInterval {
		return
	}
	b.reconnectedAt = time.Now()
	spare.Reset(b.pool)
	if b.shared != nil {
		b.shared.pool.Reset()
	}
}
