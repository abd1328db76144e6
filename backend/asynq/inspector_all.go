package asynq

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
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
	if err := i.checkService(ctx, i.rows, queue); err != nil {
		return 0, prefixed(err)
	}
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
	listed, copies, err := i.allInRedis(ctx, queue, from)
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

// allInRedis returns the tasks of a state that only Redis lists, and the number of other copies. Unlike firstPlain,
// it reads all ids with one command, so that it misses none while the list moves.
func (i *Inspector) allInRedis(
	ctx context.Context, queue string, state taskrows.State,
) (listed []layout.Entry, copies int, err error) {
	if state == taskrows.Completed {
		listed, seen, err := i.completedAmong(ctx, queue, noLimit)
		return listed, seen - len(listed), err
	}
	entries, err := i.redis.queue(queue).FirstEntries(ctx, layout.State(state), noLimit)
	for _, e := range entries {
		switch {
		case e.State != layout.State(state): // it has just moved
		case e.Plain():
			listed = append(listed, e)
		default:
			copies++
		}
	}
	return listed, copies, err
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
	tasks, err := i.rowsIn(ctx, queue, state, ids, withoutPayloads)
	if err != nil {
		return err
	}
	return i.removeCopies(ctx, queue, slices.Collect(maps.Values(tasks))...)
}

// archivedBy is the claim of a copy that an Inspector has put into Asynq's archive. It takes no
// row, and reaches a server only if an operator runs it.
const archivedBy = "inspector"

// keepsItsPlace reports whether a task of an ordered queue has not had its turn. In the archive it
// would not block its key, because only the task that was claimed last does.
func (t *recordedTask) keepsItsPlace() bool {
	return t.options.Blocks && t.row.Status == waybill.Pending && t.row.Attempts == 0 && t.row.LastError == ""
}

func (t *recordedTask) wouldBeOvertaken() wrongState {
	return wrongState(fmt.Sprintf("cannot archive task %s before its turn in the ordered queue %s: "+
		"delete it, or pause the queue", t.options.ID, t.queue))
}

// checkArchive returns an error if one of the rows keeps its place.
func (i *Inspector) checkArchive(ctx context.Context, queue string, from taskrows.State, ids []int64) error {
	tasks, err := i.rowsIn(ctx, queue, from, ids, withoutPayloads)
	for _, id := range ids {
		if t := tasks[id]; t != nil && t.keepsItsPlace() {
			return t.wouldBeOvertaken()
		}
	}
	return err
}

// archiveCopies puts copies of archived rows into Asynq's archive, while that has room. There they
// keep their TaskID and Unique, and Asynq's tools can run them.
func (i *Inspector) archiveCopies(ctx context.Context, queue string, ids []int64) error {
	size, err := i.redis.queue(queue).Count(ctx, layout.Archived)
	if err != nil {
		return err
	}
	room := min(len(ids), max(0, layout.ArchiveSize-size))
	tasks, err := i.rowsIn(ctx, queue, taskrows.Archived, ids[:room], withoutPayloads)
	if err != nil {
		return err
	}
	for _, t := range tasks {
		if err := i.archiveCopy(ctx, t); err != nil {
			return fmt.Errorf("add task %s to the archive in Redis: %w", t.options.ID, err)
		}
	}
	return i.removeCopiesIn(ctx, queue, taskrows.Archived, ids[room:])
}

func (i *Inspector) archiveCopy(ctx context.Context, t *recordedTask) error {
	events, err := i.rows.Events(ctx, store.EventFilter{IDs: []int64{t.event.ID}})
	if err != nil || len(events) == 0 {
		return err
	}
	message := waybill.Message{DeliveryID: t.row.ID, ClaimedBy: archivedBy, ClaimedAt: t.row.SettledAt}
	task := taskrows.Queued{Attempts: t.row.Attempts, Event: events[0]}
	c, err := encodeCopy(i.redis.queue(t.queue).NewEncoder(), message, task, keepActive)
	if err != nil {
		return err
	}
	q := i.redis.queue(t.queue)
	if err := q.Archive(ctx, c, t.row.SettledAt); err != nil {
		return err
	}
	archived := layout.Copy{ID: t.options.ID, Delivery: t.row.ID, Event: t.event.UID}
	_, err = q.AddArchiveRecord(ctx, layout.ArchiveRecord{Copy: archived, ClaimedAt: message.ClaimedAt})
	return err
}
