package asynq

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

// isCopyOf reports whether a relay has sent the entry for the task.
func isCopyOf(e layout.Entry, t *recordedTask) bool {
	return e.Delivery == t.row.ID && e.ID == t.options.ID && (e.Event == "" || e.Event == t.event.UID)
}

// listedInRedis returns at least the first n tasks of a state that the store does not list, or all
// for noLimit. These are the plain tasks and the completed ones. It also counts the other copies.
//
// Copies and plain tasks share one list in Redis, so its first n entries may be too few. Then it reads
// again from the start, more than twice as far. It cannot continue at an offset, because the list moves.
func (i *Inspector) listedInRedis(
	ctx context.Context, queue string, state taskrows.State, n int,
) (listed []layout.Entry, copies int, err error) {
	for read := n; ; read = 2*read + inspectSize {
		entries, err := i.redis.queue(queue).FirstEntries(ctx, layout.State(state), read)
		if err != nil {
			return nil, 0, err
		}
		completed, err := i.completedRows(ctx, queue, entries)
		if err != nil {
			return nil, 0, err
		}
		listed = nil
		copies = 0
		for _, e := range entries {
			switch t := completed[e.Delivery]; {
			case e.State != layout.State(state): // it has just moved
			case e.Plain(), t != nil && isCopyOf(e, t):
				listed = append(listed, e)
			default:
				copies++
			}
		}
		if len(listed) >= n || len(entries) < read {
			return listed, copies, nil
		}
	}
}

// completedRows returns the succeeded rows of completed copies. Asynq also completes a copy that
// the Handler has skipped.
func (i *Inspector) completedRows(
	ctx context.Context, queue string, entries []layout.Entry,
) (map[int64]*recordedTask, error) {
	var ids []int64
	for _, e := range entries {
		if e.State == layout.Completed && !e.Plain() {
			ids = append(ids, e.Delivery)
		}
	}
	return i.rowsIn(ctx, queue, taskrows.Completed, ids)
}

// rowsIn returns those of the deliveries that are in a state, by id.
func (i *Inspector) rowsIn(
	ctx context.Context, queue string, state taskrows.State, ids []int64,
) (map[int64]*recordedTask, error) {
	found := map[int64]*recordedTask{}
	for batch := range slices.Chunk(ids, inspectSize) {
		tasks, err := readRecorded(ctx, i.rows, queue, store.Filter{IDs: batch})
		if err != nil {
			return nil, err
		}
		for _, t := range tasks {
			if t.state == state {
				found[t.row.ID] = t
			}
		}
	}
	return found, nil
}

// removeCopies frees the ids of tasks in Redis. It leaves other tasks with those ids, and copies
// that a server has fetched.
func (i *Inspector) removeCopies(ctx context.Context, queue string, tasks ...*recordedTask) error {
	var copies []layout.Copy
	for _, t := range tasks {
		copies = append(copies, layout.Copy{ID: t.options.ID, Delivery: t.row.ID, Event: t.event.UID})
	}
	return i.redis.queue(queue).RemoveCopies(ctx, copies)
}
