package asynq

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/stored"
)

// Enqueue records a task in the caller's transaction. It takes the options of
// asynq.Client.Enqueue and returns the same errors.
//
//	MaxRetry, Timeout, Deadline   as in Asynq, with the same defaults
//	ProcessAt, ProcessIn          the task waits in the database until then
//	Queue                         one of the server's queues
//	TaskID                        ErrTaskIDConflict while a task has that id, also an archived or retained one
//	Unique                        ErrDuplicateTask until such a task has succeeded, or its TTL is over
//	Retention                     as in Asynq
//	Group                         is refused, because Asynq makes one new task of a group
//	Key                           of this package: the key for order and limits
//
// Only TaskID and Unique cost a request to Redis. If it does not answer within 500 ms, they are
// compared with the owed recorded tasks alone.
//
// Enqueue several tasks with TaskID or Unique always in the same order, because PostgreSQL ends one
// of two transactions that wait for each other.
func (o *Outbox) Enqueue(
	ctx context.Context, tx waybill.Tx, task *asynq.Task, opts ...asynq.Option,
) (*asynq.TaskInfo, error) {
	if tx == nil {
		return nil, errors.New("asynq: enqueue without a transaction: " +
			"pass one, add it to the context with waybill.WithTx, or call EnqueueNow")
	}
	return o.enqueue(ctx, tx, task, opts, func(event any) error {
		_, err := o.store.Fire(ctx, tx, event)
		return err
	})
}

// EnqueueContext is Enqueue in the transaction that waybill.WithTx added to the context. It
// returns an error if there is none. It has the signature of asynq.Client.EnqueueContext, so an
// Outbox can take the place of a client.
func (o *Outbox) EnqueueContext(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	return o.Enqueue(ctx, waybill.TxFrom(ctx), task, opts...)
}

// EnqueueNow is Enqueue in a transaction of its own.
func (o *Outbox) EnqueueNow(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	return o.enqueue(ctx, nil, task, opts, func(event any) error {
		_, err := o.store.FireAll(ctx, event)
		return err
	})
}

func (o *Outbox) enqueue(
	ctx context.Context, tx waybill.Tx, task *asynq.Task, opts []asynq.Option, fire func(event any) error,
) (*asynq.TaskInfo, error) {
	info, r, err := o.compose(task, opts)
	if err != nil {
		return nil, err
	}
	event, err := r.event(info)
	if err != nil {
		return nil, err
	}
	switch err := o.fireUnique(ctx, tx, info.Queue, r, func() error { return fire(event) }); {
	case isKeyInUse(err):
		return nil, fmt.Errorf("%w", err)
	case err != nil:
		return nil, fmt.Errorf("asynq: enqueue task %s: %w", info.Type, err)
	}
	return info, nil
}

// compose returns a task with its options. Asynq's own client checks them, because they can
// also be in the task, where only it can read them.
func (o *Outbox) compose(task *asynq.Task, opts []asynq.Option) (*asynq.TaskInfo, *recorded, error) {
	info, c, err := layout.Encode(o.redis.client, task, opts...)
	if err != nil {
		return nil, nil, err
	}
	if err := o.checkQueue(info.Queue); err != nil {
		return nil, nil, err
	}
	if info.Group != "" || info.State == asynq.TaskStateAggregating {
		return nil, nil, fmt.Errorf("asynq: task %s has a Group, which an Outbox cannot keep: "+
			"Asynq makes one new task of a group", info.Type)
	}
	r := &recorded{
		ID: info.ID, Type: info.Type, MaxRetry: info.MaxRetry,
		Timeout: info.Timeout, Deadline: info.Deadline, Retention: info.Retention,
	}
	receiver := o.store.Info().Registry.Receiver(stored.AsynqOutbox(info.Queue))
	if err := r.setKey(receiver.Flow, info.Queue, task, opts); err != nil {
		return nil, nil, err
	}
	if info.State == asynq.TaskStateScheduled {
		r.ProcessAt = o.processAt(info, task, opts)
	}
	if err := r.setUnique(c); err != nil {
		return nil, nil, err
	}
	// A random id cannot be in use. A second client makes another one.
	if again, _, err := layout.Encode(o.redis.client, task, opts...); err == nil && again.ID == info.ID {
		r.IDKey = digest("id", info.Queue, info.ID)
	}
	return info, r, nil
}

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return "asynq:" + hex.EncodeToString(sum[:])
}
