package scan

import (
	"time"

	"github.com/waybill-go/waybill/internal/port"
)

// ScheduleRow is a row of table schedule after the database's time. Without such a row its version is 0.
type ScheduleRow struct {
	now time.Time
	row port.ScheduleRow
}

// ScheduleColumns follow the time. The statement has an outer join, so that it returns at least one row.
const ScheduleColumns = `COALESCE(name, ''), COALESCE(version, 0), fired_for, COALESCE(spec, ''), next_at, COALESCE(former_spec, ''), former_next_at`

// Schedule reads the time and ScheduleColumns.
func Schedule(r Row, s *ScheduleRow) error {
	row := &s.row
	return r.Scan(Time(&s.now), &row.Name, &row.Version, Time(&row.FiredFor),
		&row.Current.Spec, Time(&row.Current.Next), &row.Former.Spec, Time(&row.Former.Next))
}

// Schedules returns the time and the rows that exist.
func Schedules(found []ScheduleRow) (now time.Time, rows []port.ScheduleRow) {
	for _, s := range found {
		if now = s.now; s.row.Version != 0 {
			rows = append(rows, s.row)
		}
	}
	return now, rows
}
