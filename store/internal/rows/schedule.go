package rows

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// ScheduleSQL has the statements of ScheduleRows. Each returns the store's clock and ScheduleColumns. It has
// an outer join, so that it also returns the clock if there is no schedule.
type ScheduleSQL struct {
	All string // by name
	One string // with the @name
}

// ScheduleColumns have the version 0 if there is no schedule.
const ScheduleColumns = `COALESCE(name, ''), COALESCE(version, 0), fired_for,
       COALESCE(spec, ''), next_at, COALESCE(former_spec, ''), former_next_at`

// ScheduleRows returns the store's clock and the row of a schedule, or all rows if the name is empty.
func ScheduleRows(ctx context.Context, db DB, sql ScheduleSQL, name string) (time.Time, []port.ScheduleRow, error) {
	var now time.Time
	read := func(r scan.Row, row *port.ScheduleRow) error {
		return r.Scan(scan.Time(&now), &row.Name, &row.Version, scan.Time(&row.FiredFor),
			&row.Current.Spec, scan.Time(&row.Current.Next), &row.Former.Spec, scan.Time(&row.Former.Next))
	}
	text := sql.All
	var args []any
	if name != "" {
		text = sql.One
		args = append(args, named.Args{"name": name})
	}
	found, err := Find(ctx, db, "read the schedules", read, text, args...)
	if err != nil {
		return time.Time{}, nil, err
	}
	var existing []port.ScheduleRow
	for _, row := range found {
		if row.Version != 0 {
			existing = append(existing, row)
		}
	}
	return now, existing, nil
}

// ScheduleArgs returns a parameter for each column of a schedule. @version is the one that was read.
func ScheduleArgs(row port.ScheduleRow) named.Args {
	return named.Args{
		"name":           row.Name,
		"version":        row.Version,
		"fired_for":      nullIfZero(row.FiredFor),
		"spec":           row.Current.Spec,
		"next_at":        row.Current.Next,
		"former_spec":    row.Former.Spec,
		"former_next_at": nullIfZero(row.Former.Next),
	}
}

func nullIfZero(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
