package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// ScheduleKeys describes the keys of a schedule from waybill.EveryKey. Each count stops at 10,000.
type ScheduleKeys struct {
	Count   int `json:"count"`
	Overdue int `json:"overdue"` // that have no error, and haven't been tried 30 seconds after their time
	Failing int `json:"failing"` // that have an error

	// FailingKey has been due for longest among those, and Error is its error.
	FailingKey string `json:"failing_key,omitempty"`
	Error      string `json:"error,omitempty"`
}

func scheduleKeysOf(keys *schedule.KeySummary) *ScheduleKeys {
	if keys == nil {
		return nil
	}
	return &ScheduleKeys{
		Count: keys.Keys, Overdue: keys.Overdue, Failing: keys.Failing,
		FailingKey: keys.FirstFailing.Key, Error: keys.FirstFailing.Error,
	}
}

// ScheduleKey is the state of one key in one schedule.
type ScheduleKey struct {
	Schedule string    `json:"schedule"`
	Key      string    `json:"key"`
	Spec     string    `json:"spec"`
	Last     time.Time `json:"last,omitzero"`             // the latest time that has fired
	Next     time.Time `json:"next,omitzero"`             // the first time that has not fired
	Overdue  float64   `json:"overdue_seconds,omitempty"` // since Next, from 30 seconds on
	Error    string    `json:"error,omitempty"`           // why Next has not fired
	Paused   bool      `json:"paused,omitempty"`          // with its whole schedule
	// LastCorrelationID finds the event for Last, unless the program has given it another one, or 0.13.0 has fired it.
	LastCorrelationID string `json:"last_correlation_id,omitempty"`
}

// FindScheduleKey returns a key's times in each schedule that has it.
func FindScheduleKey(ctx context.Context, st store.Store, key string) ([]ScheduleKey, error) {
	if err := schedule.CheckKey(key); err != nil {
		return nil, input.Errorf("%w", err)
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return nil, err
	}
	all, err := read.Schedules(ctx, st, now)
	if err != nil {
		return nil, err
	}
	found := []ScheduleKey{} // not null in JSON
	for _, s := range all {
		if !s.HasKeys() {
			continue
		}
		row, err := schedule.KeysOf(st).Row(ctx, s.Name, key)
		if err != nil {
			return nil, err
		}
		if row.Key == "" {
			continue
		}
		found = append(found, scheduleKeyOf(s.Name, row, s.Paused, now.At))
	}
	return found, nil
}

func scheduleKeyOf(name string, row schedule.KeyRow, paused bool, now time.Time) ScheduleKey {
	key := ScheduleKey{
		Schedule: name, Key: row.Key, Spec: row.Spec, Last: row.FiredFor, Next: row.Next, Error: row.Error, Paused: paused,
	}
	if !row.FiredFor.IsZero() {
		key.LastCorrelationID = schedule.RunID(name, row.Key, row.FiredFor)
	}
	late := now.Sub(row.Next)
	if !paused && !row.Next.IsZero() && late >= read.RestartTime {
		key.Overdue = late.Seconds()
	}
	return key
}

// ScheduleKeyFilter selects a page of the keys of a schedule from waybill.EveryKey.
type ScheduleKeyFilter struct {
	Schedule string
	Only     string // "failing" or "overdue", as ScheduleKeys counts them; empty for all keys
	After    string // continues the list after this key
	Limit    int    // defaults to 100, and is at most 10,000
}

// ListScheduleKeys returns a page of keys in the database's order, and the After of the next page. Continue until that is
// empty, because with Only, a page can end early to limit its cost.
func ListScheduleKeys(ctx context.Context, st store.Store, filter ScheduleKeyFilter) (page []ScheduleKey, next string, err error) {
	now, err := st.Now(ctx)
	if err != nil {
		return nil, "", err
	}
	wanted, err := filter.at(now)
	if err != nil {
		return nil, "", err
	}
	rows, next, err := schedule.KeysOf(st).List(ctx, wanted)
	if err != nil {
		return nil, "", err
	}
	if len(rows) == 0 { // a misspelled name must not look like a schedule without failures
		return []ScheduleKey{}, next, checkKeyedSchedule(ctx, st, filter.Schedule)
	}
	schedules, err := schedule.Rows(ctx, st)
	if err != nil {
		return nil, "", err
	}
	paused := slices.ContainsFunc(schedules, func(s schedule.Row) bool { return s.Name == filter.Schedule && s.Pause.EndsAfter(now) })
	for _, row := range rows {
		page = append(page, scheduleKeyOf(filter.Schedule, row, paused, now))
	}
	return page, next, nil
}

func (f ScheduleKeyFilter) at(now time.Time) (schedule.KeyFilter, error) {
	wanted := schedule.KeyFilter{Schedule: f.Schedule, After: f.After, Limit: cmp.Or(f.Limit, 100)}
	switch {
	case schedule.CheckKey(f.Schedule) != nil:
		return wanted, input.Errorf("%.100q is not the name of a schedule", f.Schedule)
	case f.After != "" && schedule.CheckKey(f.After) != nil:
		return wanted, input.Errorf("continue the list: %w", schedule.CheckKey(f.After))
	case f.Limit < 0 || f.Limit > schedule.MaxCounted:
		return wanted, input.Errorf("a page can't have %d keys: use a limit from 1 to 10,000", f.Limit)
	case f.Only == "failing":
		wanted.Failing = true
	case f.Only == "overdue":
		wanted.OverdueAt = now.Add(-read.RestartTime)
	case f.Only != "":
		return wanted, input.Errorf("there is no filter %.100q: use failing or overdue", f.Only)
	}
	return wanted, nil
}

// checkKeyedSchedule returns an error unless a schedule has keys, or is declared with waybill.EveryKey.
func checkKeyedSchedule(ctx context.Context, st store.Store, name string) error {
	names, err := schedule.KeysOf(st).Names(ctx)
	if err != nil || slices.Contains(names, name) {
		return err
	}
	found, err := readSchedule(ctx, st, name)
	if err == nil && found.schedule.Keys == nil {
		return input.Errorf("the schedule %s doesn't have keys, because it isn't declared with waybill.EveryKey", name)
	}
	return err
}
