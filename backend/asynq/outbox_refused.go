package asynq

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/store"
)

// refused handles a task that could not take its row. A late message or a duplicate does nothing.
// But Asynq also brings an old claim when its retry is due, or an operator runs the task.
func (o *Outbox) refused(ctx context.Context, task *asynq.Task, a arrival, next asynq.Handler) error {
	info, err := o.redisCopy(a)
	if err != nil || info == nil || info.State != asynq.TaskStateActive {
		return nil
	}
	o.keepResult(a)
	if !info.LastFailedAt.IsZero() || !info.CompletedAt.IsZero() || a.message.ClaimedBy == archivedBy {
		switch noRow, err := o.rerun(a, info); {
		case err != nil: // the archive keeps it, and a relay replaces it there if it is owed
			return fmt.Errorf("asynq: run task %s again: %w: %w", a.id, err, asynq.SkipRetry)
		case noRow && !o.isRetry(a):
			return next.ProcessTask(ctx, task)
		}
	}
	if info.Retention > 0 {
		o.dropCompleted(ctx, a)
	}
	return nil
}

// retryMark is the value of sentField in a copy that Asynq retries. Without its row, such a task was
// deleted. Any other one was run by an operator.
const retryMark = "retry"

func (o *Outbox) markRetry(a arrival) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	markRetryScript.Run(ctx, o.redis.redis, []string{key(a.queue, "t:"+a.id)}, a.claimedAt())
}

var markRetryScript = redis.NewScript(`
if string.find(redis.call("HGET", KEYS[1], "msg") or "", ARGV[1], 1, true) then
	redis.call("HSET", KEYS[1], "` + sentField + `", "` + retryMark + `")
end
return 0
`)

func (o *Outbox) isRetry(a arrival) bool {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return o.redis.redis.HGet(ctx, key(a.queue, "t:"+a.id), sentField).Val() == retryMark
}

// redisCopy returns the task as Redis has it now, or nil if it is gone or was replaced.
func (o *Outbox) redisCopy(a arrival) (*asynq.TaskInfo, error) {
	info, err := asynq.NewInspectorFromRedisClient(o.redis.redis).GetTaskInfo(a.queue, a.id)
	if errors.Is(err, asynq.ErrTaskNotFound) || err == nil && info.Headers[atHeader] != a.claimedAt() {
		return nil, nil
	}
	return info, err
}

func (a arrival) claimedAt() string { return strconv.FormatInt(a.message.ClaimedAt.UnixMicro(), 10) }

// rerun makes the row due of a task that had ended in Asynq. It returns true if this store has no row
// of the task. The row was pruned, or it is in a store of an Outbox that has ended.
func (o *Outbox) rerun(a arrival, info *asynq.TaskInfo) (noRow bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	filter := store.Filter{IDs: []int64{a.message.DeliveryID}}
	rows, err := o.awaitOutcome(ctx, a.message)
	if err != nil || len(rows) == 0 {
		return err == nil, err
	}
	if own, err := o.hasRecord(ctx, a); !own {
		return err == nil, err
	}
	switch filter.Status = rows[0].Status; {
	case rows[0].EnqueuedAt.After(a.message.ClaimedAt): // a relay has sent the task again since
	case filter.Status == waybill.Pending:
		_, err = o.store.Retry(ctx, filter)
	case filter.Status.Settled():
		err = o.rerunSettled(ctx, filter, info)
	}
	return false, err
}

// awaitOutcome reads a row. It waits a moment for the end of the message's run, because Asynq
// finishes a cancelled task before its row has the outcome.
func (o *Outbox) awaitOutcome(ctx context.Context, message waybill.Message) ([]waybill.Row, error) {
	for gap := activeGap; ; gap *= 2 {
		rows, err := o.store.Lookup(ctx, []int64{message.DeliveryID})
		if len(rows) == 0 || rows[0].Status != waybill.Running || rows[0].EnqueuedAt.After(message.ClaimedAt) || gap > activePatience {
			return rows, err
		}
		time.Sleep(gap)
	}
}

// rerunSettled makes a row owed again if an operator has run its archived or completed task.
func (o *Outbox) rerunSettled(ctx context.Context, filter store.Filter, info *asynq.TaskInfo) error {
	found, err := o.store.Deliveries(ctx, filter)
	if err != nil || len(found) == 0 || !endedLike(found[0], info) {
		return err
	}
	rows, err := o.port.TaskRows(nil)
	if err != nil {
		return err
	}
	from := taskrows.Selection{Receiver: found[0].Receiver, State: taskrows.StateOf(found[0], time.Now())}
	moved, err := rows.Move(ctx, from, filter.IDs, taskrows.Pending)
	if err == nil && len(moved) == 0 {
		return errors.New("another task with its id is owed: run it when that one has ended")
	}
	return err
}

// endedLike reports whether Asynq had ended a task as its row did. After a crash, Asynq can retry
// a task although its row has failed. Unlike the archive, that retry counts the last attempt.
func endedLike(d store.Delivery, info *asynq.TaskInfo) bool {
	if d.Status == waybill.Failed {
		return (d.Answer != stored.ArchivedAnswer || info.Headers[byHeader] == archivedBy) && info.Retried <= taskrows.Retried(d)
	}
	return d.Status == waybill.Succeeded && !info.CompletedAt.IsZero()
}

// keptResult begins the name of a key with the result of a task between two copies.
const keptResult = "waybill:result:"

// keepResult saves what the ResultWriter wrote for a day, because Asynq is about to delete the copy.
func (o *Outbox) keepResult(a arrival) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if result, err := o.redis.redis.HGet(ctx, key(a.queue, "t:"+a.id), "result").Bytes(); err == nil && a.stamped {
		o.redis.redis.Set(ctx, key(a.queue, keptResult+a.stamp.event), result, 24*time.Hour)
	}
}

// dropCompleted deletes the copy of a task with a Retention after Asynq has handled it, unless its
// row has succeeded. Asynq would show it as completed, and keep its id.
func (o *Outbox) dropCompleted(handled context.Context, a arrival) {
	context.AfterFunc(handled, func() {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		if rows, err := o.store.Lookup(ctx, []int64{a.message.DeliveryID}); err == nil && len(rows) == 1 && rows[0].Status != waybill.Succeeded {
			dropCompletedScript.Run(ctx, o.redis.redis, []string{key(a.queue, "t:"+a.id), key(a.queue, "completed")}, a.id, a.claimedAt())
		}
	})
}

var dropCompletedScript = redis.NewScript(`
local task = redis.call("HGET", KEYS[1], "msg")
if task and string.find(task, ARGV[2], 1, true) and redis.call("ZREM", KEYS[2], ARGV[1]) == 1 then
	redis.call("DEL", KEYS[1])
end
return 0
`)
