package asynq

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

// An archived task is a failed row and a copy in Asynq's archive. If an operator deletes the copy with Asynq's
// tools, the status would still advise a retry of the row. So the Outbox finds such deletes, and cancels their rows.
// Package layout explains the notes that distinguish a delete from a loss of Redis. Two rare cases also count as a
// delete: Redis fails while a task is run from the archive, or a full archive is trimmed and then emptied within
// seconds. A task that an earlier release has archived has no note, so its row stays failed.

func (a arrival) note() layout.Note {
	return layout.Note{
		Copy: layout.Copy{ID: a.id, Delivery: a.message.DeliveryID, Event: a.stamp.Event}, ClaimedAt: a.message.ClaimedAt,
	}
}

// noteArchive looks at a failed task after Asynq has handled it, because a middleware can keep the task out of the
// archive. Without a note the row stays failed after a delete, which loses nothing. So it ignores an error.
func (o *Outbox) noteArchive(handled context.Context, a arrival, failure error) {
	if failure == nil || !a.stamped {
		return
	}
	context.AfterFunc(handled, func() {
		ctx, cancel := context.WithTimeout(context.Background(), activePatience)
		defer cancel()
		for gap := activeGap; ; gap *= 2 { // Asynq ends the context of a cancelled task before it moves the task
			state, err := o.redis.queue(a.queue).AddNote(ctx, a.note())
			if err != nil || state != layout.Active || !clock.Sleep(ctx, gap) {
				return
			}
		}
	})
}

// forgetArchive is for a copy that has come to a server again. Asynq deletes it next, and not an operator.
func (o *Outbox) forgetArchive(a arrival) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_ = o.redis.queue(a.queue).RemoveNotes(ctx, a.note())
}

// A look for deletes compares all notes with the archive inside Redis. So the wait grows with their number.
const (
	archiveWait        = time.Second
	archiveWaitPerNote = time.Millisecond
)

// followArchive cancels the rows of deleted tasks until ctx ends.
func (o *Outbox) followArchive(ctx context.Context, queue string) {
	foreign := map[layout.Note]bool{}
	for wait := archiveWait; clock.Sleep(ctx, wait); {
		notes, err := o.cancelDeleted(ctx, queue, foreign)
		if err != nil && ctx.Err() == nil { // relays report a server that fails
			o.log.Debug("cannot look for tasks that were deleted from the archive", "queue", queue, "error", err)
		}
		wait = archiveWait + time.Duration(notes)*archiveWaitPerNote
	}
}

// cancelDeleted returns the number of all notes. foreign has the notes without a row in this store, so that each
// costs one query. They stay in Redis, because another store can share the queue.
func (o *Outbox) cancelDeleted(ctx context.Context, queue string, foreign map[layout.Note]bool) (notes int, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	q := o.redis.queue(queue)
	notes, err = q.CountNotes(ctx)
	if notes == 0 {
		return 0, err
	}
	deleted, err := q.Deleted(ctx, time.Now())
	if err != nil {
		return notes, err
	}
	if len(foreign) > 2*layout.ArchiveSize { // most of them have left Redis
		clear(foreign)
	}
	deleted = slices.DeleteFunc(deleted, func(n layout.Note) bool { return foreign[n] })
	for batch := range slices.Chunk(deleted, inspectSize) {
		own, err := o.cancelRows(ctx, queue, batch)
		if err != nil {
			return notes, err
		}
		if err := q.RemoveNotes(ctx, own...); err != nil {
			return notes, err
		}
		for _, n := range batch {
			if !slices.Contains(own, n) {
				foreign[n] = true
			}
		}
	}
	return notes, nil
}

// cancelRows cancels the rows that are still failed as in their notes. It returns the notes of this store.
func (o *Outbox) cancelRows(ctx context.Context, queue string, notes []layout.Note) (own []layout.Note, err error) {
	rows, err := o.port.TaskRows(nil)
	if err != nil {
		return nil, err
	}
	var ids []int64
	for _, n := range notes {
		ids = append(ids, n.Delivery)
	}
	tasks, err := readRecorded(ctx, rows, queue, store.Filter{IDs: ids})
	if err != nil {
		return nil, err
	}
	states, err := rows.Lookup(ctx, ids)
	if err != nil {
		return nil, err
	}
	var failed []int64
	for _, n := range notes {
		isOwn := func(t *recordedTask) bool { return t.row.ID == n.Delivery && t.event.UID == n.Event }
		if !slices.ContainsFunc(tasks, isOwn) {
			continue
		}
		own = append(own, n)
		unchanged := func(row waybill.Row) bool { // no relay has sent it again since
			return row.DeliveryID == n.Delivery && row.Status == waybill.Failed && !row.EnqueuedAt.After(n.ClaimedAt)
		}
		if slices.ContainsFunc(states, unchanged) {
			failed = append(failed, n.Delivery)
		}
	}
	if len(failed) > 0 {
		_, err = rows.Move(ctx, selection(queue, taskrows.Archived), failed, taskrows.Deleted)
	}
	return own, err
}
