// Package schedule fires the schedules of a registry. It needs no leader: a process changes the row of
// a schedule only if no other has changed it, and fires the event in the same transaction.
//
// row.go decides what is due, fire.go fires it, and run.go waits for the next time.
package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/waybill-go/waybill/internal/engine/cronspec"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/store"
)

// Table is the table of schedules. Both stores have it.
type Table interface {
	// ScheduleRows returns the database's time and the row with a name. The empty name selects all,
	// sorted. For tables without schedules the error is flow.ErrOldTables.
	ScheduleRows(ctx context.Context, name string) (now time.Time, rows []Row, err error)
	// WriteSchedule stores a row with the next version, unless its version has changed. A store
	// inside a transaction keeps the row locked until its end.
	WriteSchedule(ctx context.Context, row Row) (written bool, err error)
}

// TableOf returns nil if a store has no schedules.
func TableOf(st store.Store) Table {
	for inner := any(st); inner != nil; inner = store.Embedded[store.Store](inner) {
		if found, ok := inner.(Table); ok {
			return found
		}
	}
	return nil
}

// Rows returns all rows, by name. Old tables and other stores have none.
func Rows(ctx context.Context, st store.Store) (rows []Row, err error) {
	if table := TableOf(st); table != nil {
		_, rows, err = table.ScheduleRows(ctx, "")
	}
	if errors.Is(err, flow.ErrOldTables) {
		return nil, nil
	}
	return rows, err
}

// Row is the state of one schedule.
type Row struct {
	Name     string
	Version  int64     // 0 if the row does not exist
	FiredFor time.Time // the latest time that has fired, by any spec
	Current  Line      // of the process that started last
	Former   Line      // the one before, because two releases can alternate
}

// Line is a spec with its first time that has not fired.
type Line struct {
	Spec string
	Next time.Time
}

// formerFor is how long a former spec may be overdue, and still continue when it returns.
const formerFor = 24 * time.Hour

// LeavesOutTimes reports whether the spec has times between now and Next. That happens after the clock
// was set back, because no time before FiredFor fires. Two minutes of that are harmless.
func (l Line) LeavesOutTimes(now time.Time) bool {
	spec, err := cronspec.Parse(l.Spec)
	return err == nil && leavesOutTimes(spec, l.Next, now)
}

func leavesOutTimes(spec *cronspec.Spec, next, now time.Time) bool {
	return next.After(spec.Next(now.Add(2 * time.Minute)))
}

// step is what a process does with a row.
type step struct {
	row     Row       // to be written, if it differs
	at      time.Time // to be fired; zero if no time is due
	skipped time.Time // the first time that an outage has cost, or zero
	next    time.Time
}

// plan returns the step of a process. own is step.next of its last step, and zero at its start.
func (row Row) plan(spec *cronspec.Spec, own, now time.Time) step {
	text, starts := spec.String(), own.IsZero()
	pending := spec.Next(now) // a new spec fires nothing from before its declaration
	switch {
	case row.Version == 0: // also after a delete, which has lost FiredFor
	case !starts:
		pending = own
	case row.Current.Spec == text:
		pending = row.Current.Next
	case row.Former.Spec == text && now.Sub(row.Former.Next) <= formerFor:
		pending = row.Former.Next
	}
	if pending.IsZero() || leavesOutTimes(spec, pending, now) { // the row was changed by hand, or the clock was set back
		pending = spec.Next(now)
	}
	after := later(pending.Add(-time.Second), row.FiredFor)
	s := step{at: spec.Latest(after, now), next: spec.Next(later(after, now))}
	if !s.at.IsZero() {
		row.FiredFor = s.at
		if first := spec.Next(after); first.Before(s.at) {
			s.skipped = first
		}
	}
	switch line := (Line{text, s.next}); {
	case row.Version == 0 || row.Current.Spec == text:
		row.Current = line
	case starts:
		row.Current, row.Former = line, row.Current
	default:
		row.Former = line
	}
	s.row = row
	return s
}

func (row Row) equal(other Row) bool {
	return row.FiredFor.Equal(other.FiredFor) && row.Current.equal(other.Current) && row.Former.equal(other.Former)
}

func (l Line) equal(other Line) bool { return l.Spec == other.Spec && l.Next.Equal(other.Next) }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
