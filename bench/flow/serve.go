package main

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

const (
	localQueue  = "local"
	asynqQueue  = "Asynq"
	riverQueue  = "River"
	rabbitQueue = "RabbitMQ"
	asynqOutbox = "Asynq Outbox"
)

var queues = []string{localQueue, asynqQueue, riverQueue, rabbitQueue}

func (b bench) urlOf(queue string) string {
	switch queue {
	case localQueue:
		return "local:"
	case riverQueue:
		return "river:"
	case rabbitQueue:
		return b.amqp
	}
	return b.redis
}

// serve runs the program while f runs.
func (p *program) serve(ctx context.Context, f func(context.Context) error) error {
	p.measured = make(chan struct{})
	measure := func(ctx context.Context) error {
		defer close(p.measured)
		return f(ctx)
	}
	if p.outbox != nil {
		return during(ctx, measure, p.outbox.Run, p.serveTasks)
	}
	if _, err := wire.MigrateQueue(ctx, p.queueOptions); err != nil {
		return err
	}
	return p.process(ctx, p.store, measure)
}

// process runs a worker and the relays on a connection to the queue, while f runs.
func (p *program) process(ctx context.Context, st store.Store, f func(context.Context) error) error {
	queue, closeQueue, err := wire.OpenQueue(ctx, p.queueOptions)
	if err != nil {
		return err
	}
	defer closeQueue()
	config := worker.Config{Store: st, Backend: queue, Slots: p.slots, Logger: log}
	config.Hooks.Acked = func(*waybill.Delivery, store.Ack) { p.acked.Add(1) }
	w, err := worker.New(config)
	if err != nil {
		return err
	}
	parts := []func(context.Context) error{w.Run}
	for i := range max(1, p.relays) {
		if i > 0 { // relays of one store would poll together
			if st, err = p.open(ctx, p.receive); err != nil {
				return err
			}
		}
		r, err := p.newRelay(st, queue)
		if err != nil {
			return err
		}
		parts = append(parts, r.Run)
	}
	return during(ctx, f, parts...)
}

func (p *program) newRelay(st store.Store, queue backend.TaskBackend) (*relay.Relay, error) {
	id := "relay-" + scratch.Random()
	config := relay.Config{Store: st, Backend: queue, NoWindow: p.noWindow, ID: id, Logger: log}
	config.Hooks.Enqueued = func(_ string, messages int, _ error) { p.sent.Add(int64(messages)) }
	return relay.New(config)
}

// during runs the parts while f runs. An error of a part ends the context of f.
func during(ctx context.Context, f func(context.Context) error, parts ...func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	running, ctx := errgroup.WithContext(ctx)
	for _, part := range parts {
		running.Go(func() error { return part(ctx) })
	}
	err := f(ctx)
	stop()
	return errors.Join(err, running.Wait())
}
