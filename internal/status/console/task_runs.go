package console

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// TaskRuns describes the newest 5,000 attempts of an Asynq queue, as far as they ended in the last hour.
type TaskRuns struct {
	Seconds float64        `json:"seconds"`    // the time that they cover
	Types   []TaskTypeRuns `json:"task_types"` // at most 100: those with the most failed attempts, and then the busiest
}

// TaskTypeRuns is the part of TaskRuns for one type of task.
type TaskTypeRuns struct {
	Type          string  `json:"task_type"`
	DonePerMinute float64 `json:"done_per_minute"`
	Succeeded     int     `json:"succeeded"`
	Errors        int     `json:"failed_attempts"` // with those that failed for good
	Failed        int     `json:"failed"`          // for good
	Run           Spread  `json:"run"`
}

const (
	taskAttempts   = 5000
	shownTaskTypes = 100
)

// taskRunsOf takes the newest attempts of a queue. It returns nil if none is recent.
func (r Report) taskRunsOf(ctx context.Context, st store.Store, attempts []store.Attempt) (*TaskRuns, error) {
	begin := r.At.Truncate(time.Minute).Add(-time.Hour) // as in the chart above, so that their totals agree
	recent := read.Where(attempts, func(a store.Attempt) bool {
		return !a.EndedAt.Before(begin) && a.Outcome != string(waybill.Cancelled)
	})
	byType, err := byTaskType(ctx, st, recent)
	if len(byType) == 0 {
		return nil, err
	}
	shortest := time.Minute // so that the first few tasks don't look like a high rate
	if len(attempts) == taskAttempts {
		shortest = time.Second
	}
	span := clock.Latest(r.At, attempts[0].EndedAt).Sub(attempts[len(attempts)-1].EndedAt)
	span = min(max(span, shortest), r.At.Sub(begin))
	var all []TaskTypeRuns
	for name, ofType := range byType {
		outcomes := map[string]int{}
		for _, a := range ofType {
			outcomes[a.Outcome]++
		}
		succeeded, failed := outcomes[string(waybill.Succeeded)], outcomes[string(waybill.Failed)]
		all = append(all, TaskTypeRuns{
			Type: name, DonePerMinute: float64(succeeded) / span.Minutes(),
			Succeeded: succeeded, Errors: failed + outcomes["retry"], Failed: failed, Run: r.timesOf(ofType).Run,
		})
	}
	slices.SortFunc(all, func(a, b TaskTypeRuns) int {
		return cmp.Or(b.Errors-a.Errors, b.Succeeded-a.Succeeded, cmp.Compare(a.Type, b.Type))
	})
	return &TaskRuns{Seconds: span.Seconds(), Types: all[:min(len(all), shownTaskTypes)]}, nil
}

// byTaskType reads the types from the events, because the target of an attempt can be the task's key instead.
func byTaskType(ctx context.Context, st store.Store, attempts []store.Attempt) (map[string][]store.Attempt, error) {
	var tasks []store.Delivery
	byEvent := map[int64][]store.Attempt{}
	for _, a := range attempts {
		if byEvent[a.EventID] == nil {
			tasks = append(tasks, store.Delivery{EventID: a.EventID, Receiver: a.Receiver})
		}
		byEvent[a.EventID] = append(byEvent[a.EventID], a)
	}
	if err := read.ShowOutboxFields(ctx, st, tasks); err != nil {
		return nil, err
	}
	byType := map[string][]store.Attempt{}
	for _, task := range tasks {
		if task.TaskType != "" { // its event can just have been pruned
			byType[task.TaskType] = append(byType[task.TaskType], byEvent[task.EventID]...)
		}
	}
	return byType, nil
}
