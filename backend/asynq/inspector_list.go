package asynq

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/taskrows"
)

// ListPendingTasks returns a page of the pending tasks.
func (i *Inspector) ListPendingTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Pending, opts)
}

// ListActiveTasks returns a page of the active tasks.
func (i *Inspector) ListActiveTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Active, opts)
}

// ListScheduledTasks returns a page of the scheduled tasks.
func (i *Inspector) ListScheduledTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Scheduled, opts)
}

// ListRetryTasks returns a page of the tasks that wait for a retry.
func (i *Inspector) ListRetryTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Retry, opts)
}

// ListArchivedTasks returns a page of the archived tasks.
func (i *Inspector) ListArchivedTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Archived, opts)
}

// ListCompletedTasks returns a page of the completed tasks.
func (i *Inspector) ListCompletedTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	return i.list(queue, taskrows.Completed, opts)
}

func (i *Inspector) list(queue string, state taskrows.State, opts []asynq.ListOption) ([]*asynq.TaskInfo, error) {
	if strings.TrimSpace(queue) == "" {
		return i.plain.ListPendingTasks(queue) // for its error
	}
	ctx := context.Background()
	if err := i.requireQueue(ctx, i.rows, queue); err != nil {
		return nil, prefixed(err)
	}
	entries, err := i.page(ctx, queue, state, opts)
	if err != nil {
		return nil, prefixed(err)
	}
	tasks, err := i.describeAll(ctx, queue, state, entries)
	return tasks, prefixed(err)
}

// page applies Asynq's options. As in Asynq, size 0 selects all tasks, and page 0 selects the last ones.
func (i *Inspector) page(
	ctx context.Context, queue string, state taskrows.State, opts []asynq.ListOption,
) ([]layout.Entry, error) {
	size, number := layout.Page(opts)
	if size == 0 || number == 0 {
		all, err := i.first(ctx, queue, state, noLimit)
		if size > 0 {
			all = all[max(0, len(all)-int(size)):]
		}
		return all, err
	}
	entries, err := i.first(ctx, queue, state, int(min(size*number, math.MaxInt32)))
	return entries[min(size*(number-1), int64(len(entries))):], err
}

// first merges the first n tasks of Redis and the store by their times. n can be noLimit.
func (i *Inspector) first(
	ctx context.Context, queue string, state taskrows.State, n int,
) (merged []layout.Entry, err error) {
	listed, _, err := i.listedInRedis(ctx, queue, state, n)
	if err != nil {
		return nil, err
	}
	var rows []taskrows.Entry
	if state != taskrows.Completed {
		rows, err = i.rows.List(ctx, selection(queue, state), n)
		if err != nil {
			return nil, err
		}
	}
	for len(merged) != n && len(listed)+len(rows) > 0 {
		if len(listed) == 0 || len(rows) > 0 && rows[0].At.Before(listed[0].At) {
			merged = append(merged, layout.Entry{Delivery: rows[0].ID, At: rows[0].At})
			rows = rows[1:]
		} else {
			merged = append(merged, listed[0])
			listed = listed[1:]
		}
	}
	return merged, nil
}

// describeAll leaves out the tasks that have left the state since they were listed.
func (i *Inspector) describeAll(
	ctx context.Context, queue string, state taskrows.State, entries []layout.Entry,
) (tasks []*asynq.TaskInfo, err error) {
	var ids []int64
	for _, e := range entries {
		if !e.Plain() {
			ids = append(ids, e.Delivery)
		}
	}
	rows, err := i.rowsIn(ctx, queue, state, ids)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var info *asynq.TaskInfo
		switch {
		case e.Plain():
			info, err = i.describePlain(ctx, queue, e.ID)
		case rows[e.Delivery] != nil:
			info, err = i.describe(ctx, rows[e.Delivery])
		default:
			continue
		}
		if err != nil && !errors.Is(err, asynq.ErrTaskNotFound) {
			return nil, err
		}
		if err == nil && info.State == taskStates[state] {
			tasks = append(tasks, info)
		}
	}
	return tasks, nil
}

// describePlain adds IsOrphaned, which Asynq sets only in lists.
func (i *Inspector) describePlain(ctx context.Context, queue, id string) (*asynq.TaskInfo, error) {
	info, err := i.plain.GetTaskInfo(queue, id)
	if err == nil && info.State == asynq.TaskStateActive {
		end, err := i.redis.queue(queue).LeaseEnd(ctx, id)
		info.IsOrphaned = err == nil && !end.After(time.Now())
	}
	return info, err
}
