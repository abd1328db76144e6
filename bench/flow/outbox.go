package main

import (
	"context"
	"errors"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store"
)

// outbox is the Asynq Outbox with the settings of its server. The payload of a task is its key.
type outbox struct {
	*waybillasynq.Outbox
	redis  asynq.RedisConnOpt
	config asynq.Config
}

func (p *program) openOutbox(ctx context.Context) (err error) {
	o := &outbox{config: asynq.Config{
		Concurrency: p.slots, Queues: map[string]int{p.queueName(): 1}, LogLevel: asynq.FatalLevel,
		TaskCheckInterval: p.taskCheck,
	}}
	if o.redis, err = asynq.ParseRedisURI(p.queueOptions.URL); err != nil {
		return errors.New("the URL of Redis is not valid")
	}
	if p.store, err = p.openStore(ctx, waybill.NewRegistry("shop")); err != nil {
		return err
	}
	flows := &waybillasynq.Flows{p.queueName(): {Limit: p.flow.Limit}}
	o.Outbox, err = waybillasynq.NewOutbox(p.store, o.redis, o.config, waybillasynq.OutboxOptions{Flows: flows, Logger: log})
	p.outbox = o
	return err
}

func (p *program) enqueue(ctx context.Context, n int, event func(i int) job) error {
	return p.inTx(ctx, func(_ store.Store, tx waybill.Tx) error {
		for i := range n {
			key := event(i).Keys[0]
			task := asynq.NewTask("job", []byte(key), asynq.Queue(p.queueName()), waybillasynq.Key(key))
			if _, err := p.outbox.Enqueue(ctx, tx, task); err != nil {
				return err
			}
		}
		return nil
	})
}

func (p *program) serveTasks(ctx context.Context) error {
	handle := func(_ context.Context, task *asynq.Task) error { return p.receive(string(task.Payload())) }
	server := asynq.NewServer(p.outbox.redis, p.outbox.config)
	if err := server.Start(p.outbox.Handler(asynq.HandlerFunc(handle))); err != nil {
		return err
	}
	<-ctx.Done()
	server.Shutdown()
	return nil
}
