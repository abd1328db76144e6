package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// checkSchedules refuses tables in which the declared schedules could not fire.
func (o *operations) checkSchedules(format int) error {
	if declared := o.registry.Schedules(); len(declared) > 0 && format < schema.PostgresFlow {
		return fmt.Errorf("schedule %q: %w", declared[0].Name, flow.ErrOldTables)
	}
	return nil
}

func (o *operations) ScheduleTableName() string { return o.sql("waybill.schedule") }

func (o *operations) ScheduleRows(ctx context.Context, name string) (time.Time, []port.ScheduleRow, error) {
	text, args := schedulesSQL+`name = $1::text`, []any{name}
	if name == "" {
		text, args = schedulesSQL+`true ORDER BY name COLLATE "C"`, nil
	}
	found, err := find(ctx, o, "read the schedules", scan.Schedule, text, args...)
	if sqlState(err) == "42P01" { // the table does not exist
		err = flow.ErrOldTables
	}
	now, rows := scan.Schedules(found)
	return now, rows, err
}

const schedulesSQL = `SELECT now(), ` + scan.ScheduleColumns + ` FROM (SELECT) AS one LEFT JOIN waybill.schedule ON `

func (o *operations) WriteSchedule(ctx context.Context, row port.ScheduleRow) (bool, error) {
	var written []bool
	err := o.send(ctx, append(o.endAbandoned(), exec(scheduleLockSQL), query(&written, scan.One, writeScheduleSQL,
		row.Name, row.Version, orNull(row.FiredFor), row.Current.Spec, row.Current.Next, row.Former.Spec, orNull(row.Former.Next)))...)
	switch {
	case sqlState(err) == "55P03":
		return false, fmt.Errorf("another transaction locks its row in table schedule: %w", err)
	case err != nil:
		return false, fmt.Errorf("write the schedule: %w", err)
	}
	return len(written) > 0, nil
}

// scheduleLockSQL waits for a process that fires the same time. A longer wait would delay other schedules.
const scheduleLockSQL = `SELECT set_config('lock_timeout', '1s', true)`

const writeScheduleSQL = `
INSERT INTO waybill.schedule AS s (name, version, fired_for, spec, next_at, former_spec, former_next_at)
VALUES ($1::text, $2::bigint + 1, $3::timestamptz, $4::text, $5::timestamptz, $6::text, $7::timestamptz)
    ON CONFLICT (name) DO UPDATE
   SET version = excluded.version, fired_for = excluded.fired_for, spec = excluded.spec, next_at = excluded.next_at,
       former_spec = excluded.former_spec, former_next_at = excluded.former_next_at
 WHERE s.version = $2::bigint
RETURNING true`
