package asynq

import (
	"context"
	"errors"
	"maps"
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
// Package layout explains the archive records that distinguish a delete from a loss of Redis. Two rare cases also count
// as a delete: Redis fails while a task is run from the archive, or a full archive is trimmed and then emptied within
// seconds. A task that an earlier release has archived has no record, so its row stays failed.

func (a arrival) archiveRecord() layout.ArchiveRecord {
	return layout.ArchiveRecord{
		Copy: layout.Copy{ID: a.id, Delivery: a.message.DeliveryID, Event: a.stamp.Event}, ClaimedAt: a.message.ClaimedAt,
	}
}

// recordArchived looks at a failed task after Asynq has handled it, because a middleware can keep the task out of the
// archive. Without a record the row stays failed after a delete, which loses nothing. So it ignores an error.
func (o *Outbox) recordArchived(handled context.Context, a arrival, failure error) {
	if failure == nil || !a.stamped {
		return
	}
	context.AfterFunc(handled, func() {
		ctx, cancel := context.WithTimeout(context.Background(), activePatience)
		defer cancel()
		for gap := activeGap; ; gap *= 2 { // Asynq ends the context of a cancelled task before it moves the task
			state, err := o.redis.queue(a.queue).AddArchiveRecord(ctx, a.archiveRecord())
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
	_ = o.redis.queue(a.queue).RemoveArchiveRecords(ctx, a.archiveRecord())
}

// A look for deletes compares all records with the archive inside Redis. So the wait grows with their number.
const (
	archiveWait          = time.Second
	archiveWaitPerRecord = time.Millisecond
	emptyArchiveWait     = 5 * time.Second // some providers charge for each command
	pruneWait            = time.Minute     // between two looks for pruned events, which read the whole archive
)

// followArchive cancels the rows of deleted tasks, and deletes the copies of pruned events, until ctx ends.
func (o *Outbox) followArchive(ctx context.Context, queue string) {
	foreign, prunedAt := map[layout.ArchiveRecord]bool{}, time.Now()
	for wait := archiveWait; clock.Sleep(ctx, wait); {
		records, err := o.cancelDeleted(ctx, queue, foreign)
		// In the queue of two stores, a copy without a row can be one of the other store.
		if err == nil && time.Since(prunedAt) >= pruneWait && !handlers.hasOther(o, queue) {
			prunedAt, err = time.Now(), o.removePruned(ctx, o.redis.queue(queue))
		}
		if err != nil && ctx.Err() == nil { // relays report a server that fails
			o.log.Debug("cannot compare the archive with the store", "queue", queue, "error", err)
		}
		wait = archiveWait + time.Duration(records)*archiveWaitPerRecord
		if records == 0 {
			wait = emptyArchiveWait
		}
	}
}

// removePruned deletes the archived copies without a row, because they have the payloads. The prune cannot do that
// itself, because it can run in a process without Redis.
func (o *Outbox) removePruned(ctx context.Context, q layout.Queue) error {
	ctx, cancel := context.WithTimeout(ctx, pruneWait)
	defer cancel()
	entries, err := q.FirstEntries(ctx, layout.Archived, layout.ArchiveSize)
	if err != nil {
		return err
	}
	copies := map[int64]layout.Copy{}
	for _, e := range entries {
		if e.Delivery > 0 {
			copies[e.Delivery] = layout.Copy{ID: e.ID, Delivery: e.Delivery, Event: e.Event}
		}
	}
	rows, err := o.store.Lookup(ctx, slices.Collect(maps.Keys(copies)))
	if err != nil {
		return err
	}
	for _, row := range rows {
		delete(copies, row.DeliveryID)
	}
	for batch := range slices.Chunk(slices.Collect(maps.Values(copies)), inspectSize) {
		err = errors.Join(err, q.RemoveCopies(ctx, batch))
	}
	return err
}

// cancelDeleted returns the number of all records. foreign has the records without a row in this store, so that each
// costs one query. They stay in Redis, because another store can share the queue.
func (o *Outbox) cancelDeleted(
	ctx context.Context, queue string, foreign map[layout.ArchiveRecord]bool,
) (records int, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	q := o.redis.queue(queue)
	records, err = q.CountArchiveRecords(ctx)
	if records == 0 {
		return 0, err
	}
	deleted, err := q.Deleted(ctx, time.Now())
	if err != nil {
		return records, err
	}
	if len(foreign) > 2*layout.ArchiveSize { // most of them have left Redis
		clear(foreign)
	}
	deleted = slices.DeleteFunc(deleted, func(n layout.ArchiveRecord) bool { return foreign[n] })
	for batch := range slices.Chunk(deleted, inspectSize) {
		own, err := o.cancelRows(ctx, queue, batch)
		if err != nil {
			return records, err
		}
		if err := q.RemoveArchiveRecords(ctx, own...); err != nil {
			return records, err
		}
		for _, n := range batch {
			if !slices.Contains(own, n) {
				foreign[n] = true
			}
		}
	}
	return records, nil
}

// cancelRows cancels the rows that are still failed as in their records. It returns the records of this store.
func (o *Outbox) cancelRows(
	ctx context.Context, queue string, records []layout.ArchiveRecord,
) (own []layout.ArchiveRecord, err error) {
	rows, err := o.port.TaskRows(nil)
	if err != nil {
		return nil, err
	}
	var ids []int64
	for _, n := range records {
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
	for _, n := range records {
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
