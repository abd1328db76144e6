package asynq

import (
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/taskrows"
)

// DeleteAllPendingTasks deletes the pending tasks and returns their number.
func (i *Inspector) DeleteAllPendingTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Pending, taskrows.Deleted, i.plain.DeleteAllPendingTasks)
}

// DeleteAllScheduledTasks deletes the scheduled tasks and returns their number.
func (i *Inspector) DeleteAllScheduledTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Scheduled, taskrows.Deleted, i.plain.DeleteAllScheduledTasks)
}

// DeleteAllRetryTasks deletes the tasks that wait for a retry and returns their number.
func (i *Inspector) DeleteAllRetryTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Retry, taskrows.Deleted, i.plain.DeleteAllRetryTasks)
}

// DeleteAllArchivedTasks deletes the archived tasks and returns their number.
func (i *Inspector) DeleteAllArchivedTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Archived, taskrows.Deleted, i.plain.DeleteAllArchivedTasks)
}

// DeleteAllCompletedTasks deletes the completed tasks and returns their number.
func (i *Inspector) DeleteAllCompletedTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Completed, taskrows.Deleted, i.plain.DeleteAllCompletedTasks)
}

// ArchiveAllPendingTasks archives the pending tasks and returns their number.
func (i *Inspector) ArchiveAllPendingTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Pending, taskrows.Archived, i.plain.ArchiveAllPendingTasks)
}

// ArchiveAllScheduledTasks archives the scheduled tasks and returns their number.
func (i *Inspector) ArchiveAllScheduledTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Scheduled, taskrows.Archived, i.plain.ArchiveAllScheduledTasks)
}

// ArchiveAllRetryTasks archives the tasks that wait for a retry and returns their number.
func (i *Inspector) ArchiveAllRetryTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Retry, taskrows.Archived, i.plain.ArchiveAllRetryTasks)
}

// RunAllScheduledTasks runs the scheduled tasks and returns their number.
func (i *Inspector) RunAllScheduledTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Scheduled, taskrows.Pending, i.plain.RunAllScheduledTasks)
}

// RunAllRetryTasks runs the tasks that wait for a retry and returns their number.
func (i *Inspector) RunAllRetryTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Retry, taskrows.Pending, i.plain.RunAllRetryTasks)
}

// RunAllArchivedTasks runs the archived tasks and returns their number.
func (i *Inspector) RunAllArchivedTasks(queue string) (int, error) {
	return i.moveAll(queue, taskrows.Archived, taskrows.Pending, i.plain.RunAllArchivedTasks)
}

// moveAll moves the rows, and then the tasks that only Redis lists. With an error it returns how
// many it has moved.
func (i *Inspector) moveAll(
	queue string, from, to taskrows.State, inRedis func(queue string) (int, error),
) (moved int, err error) {
	ctx := context.Background()
	if err := i.announce(queue); err != nil {
		return 0, err
	}
	if from != taskrows.Completed {
		moved, err = i.moveRows(ctx, queue, from, to)
		if err != nil {
			return moved, prefixed(err)
		}
	}
	if err := i.removeDeleted(ctx, queue, from); err != nil {
		return moved, prefixed(err)
	}
	listed, copies, err := i.listedInRedis(ctx, queue, from, noLimit)
	if err != nil {
		return moved, prefixed(err)
	}
	if copies == 0 {
		n, err := inRedis(queue)
		return moved + n, err
	}
	for _, e := range listed { // Asynq's own call would also move the copies
		err := i.movePlain(queue, e.ID, to)
		if err == nil {
			moved++
			continue
		}
		// The error does not matter if the task has left the state since it was listed.
		now, errNow := i.redis.queue(queue).Entries(ctx, e.ID)
		if errNow != nil || now[0].State == layout.State(from) {
			return moved, err
		}
	}
	return moved, nil
}

// moveRows moves the rows that are in a state now, in batches.
func (i *Inspector) moveRows(ctx context.Context, queue string, from, to taskrows.State) (n int, err error) {
	entries, err := i.rows.List(ctx, selection(queue, from), noLimit)
	if err != nil {
		return 0, err
	}
	for batch := range slices.Chunk(entries, inspectSize) {
		var ids []int64
		for _, e := range batch {
			ids = append(ids, e.ID)
		}
		if to == taskrows.Archived {
			if err := i.checkArchive(ctx, queue, from, ids); err != nil {
				return n, err
			}
		}
		moved, err := i.rows.Move(ctx, selection(queue, from), ids, to)
		n += len(moved)
		if err == nil {
			err = i.moveCopies(ctx, queue, to, moved)
		}
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// moveCopies updates Redis after rows have moved.
func (i *Inspector) moveCopies(ctx context.Context, queue string, to taskrows.State, ids []int64) error {
	switch to {
	case taskrows.Archived:
		return i.archiveCopies(ctx, queue, ids)
	case taskrows.Deleted:
		return i.removeCopiesIn(ctx, queue, to, ids)
	}
	return nil // a relay replaces the copy of a pending task
}

// removeCopiesIn removes the copies of those deliveries that are in a state.
func (i *Inspector) removeCopiesIn(ctx context.Context, queue string, state taskrows.State, ids []int64) error {
	tasks, err := i.rowsIn(ctx, queue, state, ids)
	if err != nil {
		return err
	}
	return i.removeCopies(ctx, queue, slices.Collect(maps.Values(tasks))...)
}
