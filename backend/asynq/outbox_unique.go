package asynq

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/taskrows"
)

// The database has the keys of TaskID and Unique while a recorded task is owed. Redis has those
// of plain tasks, and of recorded tasks that are archived or retained.

// fireUnique calls fire unless a key of the task is in use. As in Asynq, Unique is checked first.
func (o *Outbox) fireUnique(ctx context.Context, tx waybill.Tx, queue string, r *recorded, fire func() error) error {
	if r.IDKey+r.UniqueKey == "" {
		return fire()
	}
	rows, err := o.port.TaskRows(tx)
	if err != nil {
		rows = nil // other stores only compare keys, and fire reports a wrong transaction
	}
	inRedis := o.keys.holders(ctx, queue, r)
	if err := inRedis.unique.refuse(ctx, rows, asynq.ErrDuplicateTask); err != nil {
		return err
	}
	try := func() error {
		if err := inRedis.id.refuse(ctx, rows, asynq.ErrTaskIDConflict); err != nil {
			return err
		}
		return r.translate(fire())
	}
	err = try()
	if rows == nil || r.UniqueKey == "" || !isKeyInUse(err) {
		return err
	}
	switch free, err := rows.FreeKey(ctx, r.UniqueKey, uniqueExpired); {
	case err != nil:
		return err
	case !free:
		return asynq.ErrDuplicateTask
	}
	return try()
}

// refuse returns conflict if the holder still has its key. The copy of a deleted task stays in the
// archive when a transaction or a command has deleted it.
func (h keyHolder) refuse(ctx context.Context, rows taskrows.Store, conflict error) error {
	if h == noHolder {
		return nil
	}
	if h != otherHolder && rows != nil {
		if deleted, err := rows.Cancelled(ctx, int64(h)); deleted || err != nil {
			return err
		}
	}
	return conflict
}

func isKeyInUse(err error) bool {
	return errors.Is(err, asynq.ErrDuplicateTask) || errors.Is(err, asynq.ErrTaskIDConflict)
}

// translate returns Asynq's error for a key that is in use in the store.
func (r *recorded) translate(err error) error {
	switch duplicate, ok := errors.AsType[*waybill.DuplicateError](err); {
	case !ok:
		return err
	case duplicate.Key == r.UniqueKey:
		return asynq.ErrDuplicateTask
	}
	return asynq.ErrTaskIDConflict
}

// setUnique reads the option Unique from the command that enqueues the task.
func (r *recorded) setUnique(c command) error {
	if _, plain := c.args[0].([]byte); plain {
		return nil
	}
	seconds, ok := c.args[1].(int) // includes the time until a scheduled task is due
	if !ok {
		return fmt.Errorf("asynq: %w", errCapture)
	}
	r.UniqueKey, r.Lock = digest("unique", c.keys[0]), c.keys[0]
	r.UniqueUntil = time.Now().Add(time.Duration(seconds) * time.Second)
	return nil
}

// uniqueExpired reports whether the TTL of a task's Unique is over. Release 0.2.0 records none.
func uniqueExpired(headers map[string]string) bool {
	r, err := recordedIn(&waybill.Event{Headers: headers})
	return err == nil && !r.UniqueUntil.IsZero() && time.Now().After(r.UniqueUntil)
}
