package river

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"

	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/storage/spare"
)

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
	if err := b.checkTables(ctx, conn); err != nil {
		return err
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
	return nil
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
	{Roles: ready.Relay, Privilege: "INSERT", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "SELECT", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "UPDATE", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "DELETE", Table: "river_job"},
	{Roles: ready.Worker, Privilege: "SELECT", Table: "river_queue"},
}

// maintenanceGrants are only named together with a missing grant, so that running the statements is enough.
var maintenanceGrants = []ready.Grant{
	{Roles: ready.Worker, Privilege: "INSERT", Table: "river_queue"},
	{Roles: ready.Worker, Privilege: "UPDATE", Table: "river_queue"},
}

func (b *Backend) checkGrants(ctx context.Context, conn *pgxpool.Conn, role ready.Role) error {
	findMissing := func(among []ready.Grant) ([]string, error) {
		rows, _ := conn.Query(ctx, ready.MissingSQL(among, role), b.schema) // rows also have its error
		return pgx.CollectRows(rows, pgx.RowTo[string])
	}
	missing, err := findMissing(grants)
	if len(missing) > 0 {
		if all, err := findMissing(slices.Concat(grants, maintenanceGrants)); err == nil {
			missing = all
		}
		return ready.Missing(missing)
	}
	if err != nil {
		return err
	}
	rows, _ := conn.Query(ctx, ready.HiddenSQL, b.schema, ready.Tables(grants), "")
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

const useOwnTool = "apply River's migrations up to 6 with your own tool"

func (b *Backend) checkTables(ctx context.Context, db rowReader) error {
	_, suffice, err := b.findTables(ctx, db)
	if err == nil && !suffice {
		return fmt.Errorf("the tables of River in %s are missing or old: run `bridge migrate` with this backend, or %s",
			b.place(), useOwnTool)
	}
	return err
}

// findTables looks for the column that River's migration 6 adds, which is the last migration that Waybill needs. It
// doesn't ask river_migration, because only River's own tool fills that table.
func (b *Backend) findTables(ctx context.Context, db rowReader) (exist, suffice bool, err error) {
	err = db.QueryRow(ctx, `
SELECT count(*) > 0, count(*) FILTER (WHERE attname = 'unique_states') > 0
  FROM pg_attribute WHERE attrelid = to_regclass($1::text)`, b.table("river_job")).Scan(&exist, &suffice)
	if sqlState(err) == noPermission {
		err = fmt.Errorf("%w: grant the role the permissions of docs/postgres.md", err)
	}
	if err != nil {
		err = fmt.Errorf("look for River's tables in %s: %w", b.place(), err)
	}
	return exist, suffice, err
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
