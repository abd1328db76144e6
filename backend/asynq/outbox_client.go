package asynq

import (
	"context"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
)

// Client enqueues tasks. A program chooses one of three when it starts:
//
//	asynq.NewClient(redis)   sends to Redis at once
//	outbox                   records in the context's transaction, and returns an error without one
//	outbox.TxOptional()      records in the context's transaction, or else in its own
type Client interface {
	EnqueueContext(ctx context.Context, task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error)
}

// Enqueuer is a Client for code that also calls Enqueue, which has no context. It is an *asynq.Client
// or the result of Outbox.Enqueuer.
type Enqueuer interface {
	Client
	Enqueue(task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error)
}

var (
	_ Enqueuer = (*asynq.Client)(nil)
	_ Client   = (*Outbox)(nil)
)

// TxOptional returns a Client that uses the transaction of waybill.WithTx if the context has one.
// Otherwise it calls EnqueueNow. So a task survives a rollback if its caller forgets WithTx.
func (o *Outbox) TxOptional() Client { return txOptional{o} }

// Enqueuer is TxOptional with the method Enqueue, which always records the task in a transaction of its own.
func (o *Outbox) Enqueuer() Enqueuer { return txOptional{o} }

type txOptional struct{ outbox *Outbox }

func (c txOptional) Enqueue(task *asynq.Task, opts ...asynq.Option) (*asynq.TaskInfo, error) {
	return c.outbox.EnqueueNow(context.Background(), task, opts...)
}

func (c txOptional) EnqueueContext(
	ctx context.Context, task *asynq.Task, opts ...asynq.Option,
) (*asynq.TaskInfo, error) {
	if waybill.TxFrom(ctx) == nil {
		return c.outbox.EnqueueNow(ctx, task, opts...)
	}
	return c.outbox.EnqueueContext(ctx, task, opts...)
}
