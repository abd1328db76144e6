package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

const (
	receiver = "work"
	patience = time.Minute // without progress
)

var log = slog.New(slog.DiscardHandler)

// job is the event of the work. A receiver without keys ignores them, and Flow.Key uses the first.
type job struct{ Keys []string }

// ping is the event of the neighbour. Key names its run in the record.
type ping struct{ Key string }

func jobOf(key int) job { return job{[]string{strconv.Itoa(key)}} }

func keyed(flow waybill.Flow) *waybill.Flow {
	flow.Key = waybill.KeyOf(func(j job) string { return j.Keys[0] })
	return &flow
}

func ordered() *waybill.Flow { return keyed(waybill.Flow{Ordered: true}) }

// setup describes a program. Its work has one receiver.
type setup struct {
	queue     string // defaults to Asynq
	flow      *waybill.Flow
	onEach    bool
	neighbour bool // declares a second receiver in the lane, with empty runs
	noWindow  bool
	lanes     []string      // beside the default one
	relays    int           // defaults to 1
	slots     int           // defaults to 64
	lasts     time.Duration // each run
	// lastsFor replaces lasts. n counts the runs of the key, from 0.
	lastsFor func(key string, n int) time.Duration
	fails    error

	taskCheck time.Duration // the TaskCheckInterval of the Outbox's server; 0 is Asynq's second
}

// hangs is the length of a run that ends only with the measurement.
const hangs = time.Hour

// program has a database of its own.
type program struct {
	setup
	queueOptions wire.QueueOptions
	pool         *pgxpool.Pool // nil on MySQL
	mysqlPool    *sql.DB
	openStore    func(context.Context, *waybill.Registry) (store.Store, error)
	options      postgres.Options
	store        store.Store
	outbox       *outbox // only with the queue asynqOutbox
	acked, sent  atomic.Int64
	measured     chan struct{} // ends all runs

	mu     sync.Mutex
	runs   []run // in the order of their starts
	perKey map[string]int
}

type run struct {
	key        string
	start, end time.Time
}

// with calls f with a new program, and removes its database and its queue.
func (b bench) with(ctx context.Context, s setup, f func(*program) error) (err error) {
	var cleanup scratch.Cleanup
	defer func() { err = errors.Join(err, cleanup.End()) }()
	s.queue, s.slots = cmp.Or(s.queue, asynqQueue), cmp.Or(s.slots, 64)
	p := &program{
		setup:        s,
		queueOptions: wire.QueueOptions{URL: b.urlOf(s.queue), Logger: log},
		options:      postgres.Options{Namespace: "flow_" + scratch.Random(), Keep: -1, Logger: log},
		perKey:       map[string]int{},
	}
	if b.onMySQL {
		err = p.createInMySQL(ctx, &cleanup, b.mysql)
	} else {
		err = p.createInPostgres(ctx, &cleanup, b.postgres)
	}
	if err != nil {
		return err
	}
	cleanup.OnEnd(func(ctx context.Context) error { return scratch.DeleteQueue(ctx, p.queueOptions.URL, p.queueName()) })
	for _, lane := range s.lanes {
		cleanup.OnEnd(func(ctx context.Context) error {
			return scratch.DeleteQueue(ctx, p.queueOptions.URL, p.options.Namespace+"-"+lane)
		})
	}
	if s.queue == asynqOutbox {
		err = p.openOutbox(ctx)
	} else {
		p.store, err = p.open(ctx, p.receive)
	}
	if err != nil {
		return err
	}
	return f(p)
}

func (p *program) queueName() string { return p.options.Namespace + "-default" }

// open returns a store whose receivers call receive.
func (p *program) open(ctx context.Context, receive func(key string) error) (store.Store, error) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	options := waybill.Options{Flow: p.flow}
	if p.onEach {
		run := func(_ context.Context, _ job, key string) error { return receive(key) }
		waybill.OnEach(reg, receiver, targetsOf, run, options)
	} else {
		waybill.On(reg, receiver, func(_ context.Context, j job) error { return receive(j.Keys[0]) }, options)
	}
	if p.neighbour {
		waybill.Declare[ping](reg, "ping")
		waybill.On(reg, "neighbour", func(_ context.Context, n ping) error { p.begin(n.Key); return nil })
	}
	return p.openStore(ctx, reg)
}

func targetsOf(_ context.Context, j job) (targets []waybill.Target, _ error) {
	for _, key := range j.Keys {
		targets = append(targets, waybill.Target{Name: key})
	}
	return targets, nil
}

// begin records a start. It returns the run's index among all runs, and among those of its key.
func (p *program) begin(key string) (i, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i, n = len(p.runs), p.perKey[key]
	p.runs = append(p.runs, run{key: key, start: time.Now()})
	p.perKey[key]++
	return i, n
}

func (p *program) receive(key string) error {
	i, n := p.begin(key)
	lasts := p.lasts
	if p.lastsFor != nil {
		lasts = p.lastsFor(key, n)
	}
	if lasts > 0 {
		select {
		case <-time.After(lasts):
		case <-p.measured:
		}
	}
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

// fire fires n events, with several in each call.
func (p *program) fire(ctx context.Context, n int, event func(i int) job) error {
	if p.outbox != nil {
		return p.enqueue(ctx, n, event)
	}
	const chunk = 500
	for first := 0; first < n; first += chunk {
		events := make([]any, min(chunk, n-first))
		for i := range events {
			events[i] = event(first + i)
		}
		if _, err := p.store.FireAll(ctx, events...); err != nil {
			return err
		}
	}
	return nil
}

func (p *program) inTx(ctx context.Context, f func(in store.Store, tx waybill.Tx) error) error {
	return p.store.Transaction(ctx, "", func(_ context.Context, tx any, in store.Store) error { return f(in, port.TxOf(tx)) })
}

// awaitAcks waits until n outcomes are recorded.
func (p *program) awaitAcks(ctx context.Context, n int) error {
	return await(ctx, "outcomes", 2*time.Millisecond, func() (int64, error) { return int64(n) - p.acked.Load(), nil })
}

// awaitStarts waits until n runs of a key have started.
func (p *program) awaitStarts(ctx context.Context, key string, n int) error {
	return await(ctx, "starts", 10*time.Millisecond, func() (int64, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return int64(n - p.perKey[key]), nil
	})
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
