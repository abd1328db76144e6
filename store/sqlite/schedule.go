package sqlite

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (d *database) ScheduleTableName() string { return d.sql("waybill_schedule") }

func (d *database) ScheduleRows(ctx context.Context, name string) (time.Time, []port.ScheduleRow, error) {
	text, args := schedulesSQL+`name = ?2`, []any{d.now(), name}
	if name == "" {
		text, args = schedulesSQL+`true ORDER BY name`, args[:1]
	}
	found, err := find(ctx, d, "read the schedules", scan.Schedule, text, args...)
	now, rows := scan.Schedules(found)
	return now, rows, err
}

const schedulesSQL = `SELECT ?1, ` + scan.ScheduleColumns + ` FROM (SELECT 1) LEFT JOIN waybill_schedule ON `

func (d *database) WriteSchedule(ctx context.Context, row port.ScheduleRow) (bool, error) {
	return write(ctx, d, "write the schedule", func(s *step) (bool, error) {
		written, err := s.change(writeScheduleSQL,
			row.Name, row.Version, micros(row.FiredFor), row.Current.Spec, micros(row.Current.Next), row.Former.Spec, micros(row.Former.Next))
		return written > 0, err
	})
}

const writeScheduleSQL = `
INSERT INTO waybill_schedule AS s (name, version, fired_for, spec, next_at, former_spec, former_next_at)
VALUES (?1, ?2 + 1, ?3, ?4, ?5, ?6, ?7)
    ON CONFLICT (name) DO UPDATE
   SET version = excluded.version, fired_for = excluded.fired_for, spec = excluded.spec, next_at = excluded.next_at,
       former_spec = excluded.former_spec, former_next_at = excluded.former_next_at
 WHERE s.version = ?2`
