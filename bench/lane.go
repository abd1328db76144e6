package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bench/scratch"
	"github.com/waybill-go/waybill/internal/wire"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

const (
	name  = "bench" // of the event and of its receiver
	batch = 100     // rows per firing transaction and per claim
)

// kind is a combination of store and queue.
type kind struct {
	name   string
	queue  string // its URL
	sqlite bool   // the store is an SQLite file
}

// lane is an empty store and an empty queue for one run.
type lane struct {
	config
	scratch.Cleanup
	store   store.Store
	queue   backend.TaskBackend
	slots   int
	receive func(*waybill.Delivery) error
}

var log = slog.New(slog.DiscardHandler)

// with creates a lane, calls f and removes the lane.
func (b *bench) with(ctx context.Context, k kind, slots int, f func(*lane) error) (err error) {
	l := &lane{config: b.config, slots: slots, receive: func(*waybill.Delivery) error { return nil }}
	defer func() {
		if err = errors.Join(err, l.End()); err != nil {
			err = fmt.Errorf("%s, %d slots: %w", k.name, slots, err)
		}
	}()
	if err := b.openStore(ctx, l, k); err != nil {
		return err
	}
	if err := b.openQueue(ctx, l, k); err != nil {
		return err
	}
	return f(l)
}

func (b *bench) openStore(ctx context.Context, l *lane, k kind) error {
	reg := waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: name, Event: name, Run: func(_ context.Context, d *waybill.Delivery) error { return l.receive(d) }})
	namespace := "bench_" + scratch.Random()
	if k.sqlite {
		folder, err := os.MkdirTemp("", "waybill-bench-")
		if err != nil {
			return err
		}
		l.OnEnd(func(context.Context) error { return os.RemoveAll(folder) })
		st, err := sqlite.Open(ctx, filepath.Join(folder, "bench.db"), reg, sqlite.Options{Namespace: namespace, Logger: log})
		if err != nil {
			return err
		}
		l.store = st
		l.OnEnd(func(context.Context) error { return st.Close() })
		return nil
	}
	options := postgres.Options{Namespace: namespace, Logger: log}
	if _, err := postgres.Migrate(ctx, b.pool, options); err != nil {
		return err
	}
	l.OnEnd(func(ctx context.Context) error { return postgres.Drop(ctx, b.pool, options) })
	st, err := postgres.Open(ctx, b.pool, reg, options)
	l.store = st
	return err
}

func (b *bench) openQueue(ctx context.Context, l *lane, k kind) error {
	options := wire.QueueOptions{URL: k.queue, StoreURL: b.database, Logger: log}
	if wire.HasTables(k.queue) { // each run needs new tables, because River keeps finished jobs
		options.URL = withParameter(k.queue, "schema=river_"+scratch.Random())
	}
	if _, err := wire.MigrateQueue(ctx, options); err != nil {
		return err
	}
	queue, closeQueue, err := wire.OpenQueue(ctx, options)
	if err != nil {
		return err
	}
	l.queue = queue
	l.OnEnd(func(context.Context) error { closeQueue(); return nil })
	l.OnEnd(func(ctx context.Context) error { return scratch.DeleteQueue(ctx, k.queue, l.queueName()) })
	return nil
}

func withParameter(url, parameter string) string {
	if strings.Contains(url, "?") {
		return url + "&" + parameter
	}
	return url + "?" + parameter
}

func (l *lane) queueName() string { return l.store.Info().Queue(waybill.DefaultLane) }

// serve runs a relay and a worker while f runs. It returns an error if a delivery did not
// succeed at the first attempt.
func (l *lane) serve(ctx context.Context, acked func(), f func(context.Context) error) error {
	var wrong atomic.Int64
	r, err := relay.New(relay.Config{Store: l.store, Backend: l.queue, BatchSize: batch, NoWindow: l.noWindow, Logger: log})
	if err != nil {
		return err
	}
	w, err := worker.New(worker.Config{Store: l.store, Backend: l.queue, Slots: l.slots, Logger: log, Hooks: worker.Hooks{
		Refused: func(waybill.Taken, time.Duration) { wrong.Add(1) },
		Lost:    func(*waybill.Delivery) { wrong.Add(1) },
		Acked: func(_ *waybill.Delivery, ack store.Ack) {
			if ack.Status != waybill.Succeeded {
				wrong.Add(1)
			}
			acked()
		},
	}})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.Run(ctx) })
	group.Go(func() error { return w.Run(ctx) })
	err = f(ctx)
	stop()
	err = errors.Join(group.Wait(), err)
	if n := wrong.Load(); err == nil && n > 0 {
		return fmt.Errorf("%d messages were refused, or runs were lost or failed", n)
	}
	return err
}

// countdown waits for a number of events.
type countdown struct {
	left atomic.Int64
	done chan struct{}
}

func newCountdown(n int) *countdown {
	c := &countdown{done: make(chan struct{})}
	c.left.Store(int64(n))
	return c
}

func (c *countdown) count() {
	if c.left.Add(-1) == 0 {
		close(c.done)
	}
}

func (c *countdown) wait(ctx context.Context) error {
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
