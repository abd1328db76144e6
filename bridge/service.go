package bridge

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// Inbox brings work in from outside. The Inbox of package backend/amqp implements it.
type Inbox interface {
	Run(ctx context.Context) error
}

// Outbox sends out what receivers and the rest of your program have recorded. The Outboxes of packages backend/amqp and
// backend/asynq implement it.
type Outbox interface {
	Run(ctx context.Context) error
	Check(ctx context.Context) error
}

// A stage is functions that run until their context is cancelled, and that stop together.
type stage []func(context.Context) error

func stageOf[T Inbox](parts []T) (s stage) {
	for _, part := range parts {
		s = append(s, part.Run)
	}
	return s
}

// runStages starts all stages at once. When ctx ends or a function fails, it stops them one after the other, so that each
// can still hand its last work to the next.
func runStages(ctx context.Context, stages ...stage) error {
	ctx, fail := context.WithCancel(ctx)
	defer fail()
	var mu sync.Mutex
	var errs []error
	var stops []func()
	for _, s := range stages {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		if ctx.Err() != nil {
			cancel()
		}
		running := new(sync.WaitGroup)
		for _, run := range s {
			running.Go(func() {
				if err := run(own); err != nil {
					mu.Lock()
					defer mu.Unlock()
					errs = append(errs, err)
					fail()
				}
			})
		}
		stops = append(stops, cancel, running.Wait)
	}
	<-ctx.Done()
	for _, stop := range stops {
		stop()
	}
	return errors.Join(errs...)
}

const (
	flushFor  = 2 * time.Second
	flushPoll = 20 * time.Millisecond
)

// flushAtStop gives the RabbitMQ Outbox a moment for the last receivers' messages, which would otherwise wait for the
// next process.
func flushAtStop(st store.Store) func(context.Context) error {
	return func(ctx context.Context) error {
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushFor)
		defer cancel()
		now, err := st.Now(ctx)
		waiting := store.Filter{Receiver: stored.RabbitMQOutbox, State: "waiting", DueBefore: now}
		for n := 1; err == nil && n > 0 && clock.Sleep(ctx, flushPoll); {
			n, err = st.Matching(ctx, store.CountRequest{Filter: waiting, UpTo: 1})
		}
		return nil
	}
}
