package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bench/scratch"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

const (
	receiver = "work"
	patience = time.Minute // without progress
)

var log = slog.New(slog.DiscardHandler)

// job is the only event. A receiver without keys ignores them, and Flow.Key uses the first.
type job struct{ Keys []string }

func jobOf(key int) job { return job{[]string{strconv.Itoa(key)}} }

func keyed(flow waybill.Flow) *waybill.Flow {
	flow.Key = waybill.KeyOf(func(j job) string { return j.Keys[0] })
	return &flow
}

func ordered() *waybill.Flow { return keyed(waybill.Flow{Ordered: true}) }

// setup describes a program with one receiver.
type setup struct {
	flow     *waybill.Flow
	onEach   bool
	noWindow bool
	relays   int           // defaults to 1
	slots    int           // defaults to 64
	lasts    time.Duration // each run
	fails    error
}

// program has a database of its own, and delivers through Asynq.
type program struct {
	setup
	redis    string
	pool     *pgxpool.Pool
	options  postgres.Options
	registry *waybill.Registry
	store    *postgres.Store
	acked    atomic.Int64

	mu   sync.Mutex
	runs []run // in the order of their starts
}

type run struct {
	key        string
	start, end time.Time
}

// with calls f with a new program, and removes its database and its queue.
func (b bench) with(ctx context.Context, s setup, f func(*program) error) (err error) {
	var cleanup scratch.Cleanup
	defer func() { err = errors.Join(err, cleanup.End()) }()
	url, err := cleanup.Database(ctx, b.postgres)
	if err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return errors.New("the URL of PostgreSQL is not valid")
	}
	p := &program{setup: s, redis: b.redis, options: postgres.Options{Namespace: "flow_" + scratch.Random(), Keep: -1, Logger: log}}
	config.MaxConns = 12
	config.ConnConfig.RuntimeParams["search_path"] = p.options.Namespace
	if p.pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
		return err
	}
	cleanup.OnEnd(func(ctx context.Context) error {
		p.pool.Close()
		return scratch.DeleteQueue(ctx, b.redis, p.options.Namespace+"-default")
	})
	if err := p.createTables(ctx); err != nil {
		return err
	}
	p.declare()
	if p.store, err = postgres.Open(ctx, p.pool, p.registry, p.options); err != nil {
		return err
	}
	return f(p)
}

func (p *program) declare() {
	p.registry = waybill.NewRegistry()
	waybill.Declare[job](p.registry, "job")
	options := waybill.Options{Flow: p.flow}
	if !p.onEach {
		waybill.On(p.registry, receiver, func(_ context.Context, j job) error { return p.receive(j.Keys[0]) }, options)
		return
	}
	targets := func(_ context.Context, j job) (targets []waybill.Target, _ error) {
		for _, key := range j.Keys {
			targets = append(targets, waybill.Target{Name: key})
		}
		return targets, nil
	}
	waybill.OnEach(p.registry, receiver, targets, func(_ context.Context, _ job, key string) error { return p.receive(key) }, options)
}

func (p *program) receive(key string) error {
	p.mu.Lock()
	i := len(p.runs)
	p.runs = append(p.runs, run{key: key, start: time.Now()})
	p.mu.Unlock()
	time.Sleep(p.lasts)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runs[i].end = time.Now()
	return p.fails
}

// started returns the runs so far.
func (p *program) started() []run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.runs)
}

// serve runs a worker and the relays while f runs.
func (p *program) serve(ctx context.Context, f func(context.Context) error) (err error) {
	queue, err := asynq.Open(p.redis, asynq.Options{Logger: log})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	running, ctx := errgroup.WithContext(ctx)
	defer func() {
		stop()
		err = errors.Join(err, running.Wait(), queue.Close())
	}()
	config := worker.Config{Store: p.store, Backend: queue, Slots: 64, Logger: log}
	config.Hooks.Acked = func(*waybill.Delivery, store.Ack) { p.acked.Add(1) }
	if p.slots > 0 {
		config.Slots = p.slots
	}
	w, err := worker.New(config)
	if err != nil {
		return err
	}
	running.Go(func() error { return w.Run(ctx) })
	for i := range max(1, p.relays) {
		st := p.store
		if i > 0 { // relays of one store would poll together
			if st, err = postgres.Open(ctx, p.pool, p.registry, p.options); err != nil {
				return err
			}
		}
		r, err := relay.New(relay.Config{Store: st, Backend: queue, NoWindow: p.noWindow, ID: fmt.Sprint("relay-", i), Logger: log})
		if err != nil {
			return err
		}
		running.Go(func() error { return r.Run(ctx) })
	}
	return f(ctx)
}

// fire fires n events in batches.
func (p *program) fire(ctx context.Context, n int, event func(i int) job) error {
	const batch = 500
	for first := 0; first < n; first += batch {
		events := make([]any, min(batch, n-first))
		for i := range events {
			events[i] = event(first + i)
		}
		if _, err := p.store.FireAll(ctx, events...); err != nil {
			return err
		}
	}
	return nil
}

// awaitAcks waits until n outcomes are recorded.
func (p *program) awaitAcks(ctx context.Context, n int) error {
	return await(ctx, "outcomes", 2*time.Millisecond, func() (int64, error) { return int64(n) - p.acked.Load(), nil })
}

// await waits until nothing is missing.
func await(ctx context.Context, what string, gap time.Duration, missing func() (int64, error)) error {
	last, moved := int64(0), time.Now()
	for {
		switch left, err := missing(); {
		case err != nil || left <= 0:
			return err
		case left != last:
			last, moved = left, time.Now()
		case time.Since(moved) > patience:
			return fmt.Errorf("%d %s are missing after %s without progress", left, what, patience)
		}
		if err := sleep(ctx, gap); err != nil {
			return err
		}
	}
}

func sleep(ctx context.Context, length time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
	return ctx.Err()
}
