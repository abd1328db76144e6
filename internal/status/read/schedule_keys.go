package read

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// These are values of Schedule.Failure.
const (
	NoRelayDeclares = "no running relay declares it"
	CannotKeepUp    = "its keys are skipping times, because the relays can't keep up"
)

// scheduleKeys returns the keys of each schedule that has some, or that a program declares with EveryKey. If the role
// can't read them, it still returns the declared ones.
func (o *Overview) scheduleKeys(ctx context.Context, st store.Store) (map[string]schedule.KeySummary, error) {
	byName := map[string]schedule.KeySummary{}
	declared := schedule.KeyedNames(o.Registry)
	for _, process := range o.Processes {
		declared = append(declared, o.Reports[process.ID].KeyedSchedules...)
	}
	for _, name := range declared {
		byName[name] = schedule.KeySummary{}
	}
	table := schedule.KeysOf(st)
	names, err := table.Names(ctx)
	if sqldb.IsDenied(err) && len(declared) == 0 { // a team that doesn't use the table needs no grant for it
		return nil, nil
	}
	for _, name := range names {
		byName[name], err = table.Summary(ctx, name, o.At.Add(-RestartTime), o.At.Add(GraceTime))
		if err != nil {
			break
		}
	}
	// Keys can be left over from a time when the schedule had them.
	maps.DeleteFunc(byName, func(name string, _ schedule.KeySummary) bool {
		plain, _ := o.declaredSchedule(name)
		return plain.Declared && !slices.Contains(declared, name)
	})
	return byName, err
}

// keyedSchedule only takes the operators' commands from row.
func (o *Overview) keyedSchedule(row schedule.Row, keys schedule.KeySummary) Schedule {
	s := Schedule{Name: row.Name, Row: row, Keys: &keys, Paused: row.Pause.EndsAfter(o.At)}
	var relays []string
	for _, process := range o.Processes {
		if report := o.Reports[process.ID]; slices.Contains(report.KeyedSchedules, s.Name) {
			relays = append(relays, phrase.ProcessName(process.ID))
			s.Error = cmp.Or(s.Error, report.ScheduleErrors[s.Name])
			s.IsBehind = s.IsBehind || slices.Contains(report.SkippingSchedules, s.Name)
		}
	}
	s.Relays = len(SortedSet(relays))
	s.Declared = s.Relays > 0 || schedule.IsKeyed(o.Registry, s.Name)
	if s.Paused {
		s.IsBehind = false
		return s
	}
	s.Next = clock.EarliestSet(keys.First.Next, keys.FirstFailing.Next)
	s.DueSince = s.Next
	if o.IsOlder(s.Next, RestartTime) {
		s.Overdue = o.Age(s.Next)
	}
	switch overdue := s.Overdue >= GraceTime; {
	case s.Error != "" && (s.Overdue > 0 || s.Next.IsZero()):
		s.Failure = phrase.Brief(s.Error)
	case o.IsOlder(keys.FirstFailing.Next, RestartTime):
		s.FailingKey = keys.FirstFailing.Key
		s.Failure = phrase.Key(s.FailingKey) + ": " + phrase.Brief(keys.FirstFailing.Error)
	case overdue && s.Relays == 0:
		s.Failure = NoRelayDeclares
	case s.IsBehind:
		s.Failure = CannotKeepUp
		s.Error = cmp.Or(s.Error, CannotKeepUp)
	case overdue:
		s.FailingKey = keys.First.Key
		s.Failure = phrase.Key(s.FailingKey) + " is still waiting, either behind other keys or for a transaction that has changed it"
	}
	return s
}
