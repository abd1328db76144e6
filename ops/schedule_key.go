package ops

import (
	"context"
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
		one := ScheduleKey{
			Schedule: s.Name, Key: key, Spec: row.Spec, Last: row.FiredFor, Next: row.Next, Error: row.Error, Paused: s.Paused,
		}
		if !s.Paused && now.IsOlder(row.Next, read.RestartTime) {
			one.Overdue = now.Age(row.Next).Seconds()
		}
		found = append(found, one)
	}
	return found, nil
}
