package asynq

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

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
	tasks, err := i.rowsIn(ctx, queue, from, ids)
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
	tasks, err := i.rowsIn(ctx, queue, taskrows.Archived, ids[:room])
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
	c, err := i.redis.encodeCopy(t.queue, message, task, keepActive)
	if err != nil {
		return err
	}
	return i.redis.queue(t.queue).Archive(ctx, c, t.row.SettledAt)
}
