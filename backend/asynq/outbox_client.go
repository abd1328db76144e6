package asynq

import (
	"context"
	"fmt"

	"github.com/hibiken/asynq"
)

// Client lets your code enqueue tasks without knowing which of these it is using:
//
//	asynq.NewClient(redis)   sends to Redis at once
//	outbox                   records in the context's transaction, and returns an error without one
//	outbox.TxOptional()      records in the context's transaction, or else in its own
//	outbox.NoTx()            records in its own transaction, and returns an error if the context has one
type Client interface {
	EnqueueContext(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error)
}

// Enqueuer is a [Client] that also has Asynq's Enqueue method, which doesn't take a context, and so can't see a
// transaction. Both *asynq.Client and the result of [Outbox.NoTx] implement it.
type Enqueuer interface {
	Client
	Enqueue(task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error)
}

var (
	_ Enqueuer = (*asynq.Client)(nil)
	_ Client   = (*Outbox)(nil)
)

// TxOptional returns a [Client] that uses the context's transaction if there is one, and otherwise commits the task on
// its own.
func (o *Outbox) TxOptional() Client { return client{outbox: o, isOptional: true} }

type client struct {
	outbox     *Outbox
	isOptional bool
}

func (c client) EnqueueContext(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	ctx, tx, leave, err := c.outbox.store.EnterTx(ctx, nil)
	defer leave()
	switch {
	case err != nil:
		return nil, fmt.Errorf("asynq: enqueue: %w", err)
	case tx == nil && c.isOptional:
		return c.outbox.EnqueueNow(ctx, task, opts...)
	}
	return c.outbox.Enqueue(ctx, tx, task, opts...)
}

// NoTx returns a client for code that doesn't have transactions yet. Both of its methods are [Outbox.EnqueueNow]. When
// you add transactions, change to [Outbox.TxOptional], and the compiler lists the calls that need a context.
func (o *Outbox) NoTx() Enqueuer { return noTx{o} }

type noTx struct{ outbox *Outbox }

func (c noTx) Enqueue(task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	return c.outbox.EnqueueNow(context.Background(), task, opts...)
}

func (c noTx) EnqueueContext(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	return c.outbox.EnqueueNow(ctx, task, opts...)
}
