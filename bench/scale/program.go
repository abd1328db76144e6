package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

const (
	firers   = 8 // connections that fire
	slots    = 64
	patience = time.Minute // without a delivery
)

// payload has 200 bytes.
var payload = json.RawMessage(`"` + strings.Repeat("x", 198) + `"`)

// program is an application that fires events, and runs a relay and a worker over Asynq.
type program struct {
	*database
	store       *postgres.Store
	names       []string // of the events and their receivers
	owed, acked atomic.Int64
	times       *times // nil while none are kept
}

// times are in milliseconds.
type times struct {
	mu                    sync.Mutex
	latency, transactions []float64
}

func (t *times) add(to *[]float64, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	*to = append(*to, time.Since(since).Seconds()*1e3)
}

func (d *database) open(ctx context.Context, t *times) (p *program, err error) {
	p = &program{database: d, times: t}
	reg := waybill.NewRegistry("shop")
	for i := range d.receivers {
		name := fmt.Sprintf("%s.%d", waybill.DefaultLane, i)
		p.names = append(p.names, name)
		reg.Add(waybill.Receiver{Key: name, Event: name, Run: p.receive})
	}
	p.store, err = postgres.Open(ctx, d.pool, reg, d.options)
	return p, err
}

func (p *program) receive(_ context.Context, d *waybill.Delivery) error {
	if p.times != nil {
		p.times.add(&p.times.latency, d.Event.OccurredAt)
	}
	return nil
}

// serve delivers the events of the programs while f runs.
func (b *bench) serve(ctx context.Context, f func(context.Context) error, programs ...*program) error {
	queue, err := asynq.Open(b.redis, asynq.Options{Logger: log})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running, ctx := errgroup.WithContext(ctx)
	for _, p := range programs {
		hooks := worker.Hooks{Acked: func(_ *waybill.Delivery, ack store.Ack) {
			if ack.Status == waybill.Succeeded {
				p.acked.Add(1)
			}
		}}
		running.Go(func() error {
			return bridge.Run(ctx, p.store, queue, bridge.Options{Slots: slots, Logger: log, WorkerHooks: hooks})
		})
	}
	err = f(ctx)
	stop()
	return errors.Join(err, running.Wait(), queue.Close())
}

func (p *program) nextEvent() waybill.Envelope {
	name := p.names[int(p.owed.Add(1))%len(p.names)]
	event := waybill.Envelope{Event: waybill.Event{Name: name, Payload: payload}, OccurredAt: time.Now()}
	if p.labelled {
		event.DedupeKey = stored.TaskLabel(scratch.Random())
	}
	return event
}

// deliver fires events at a rate, each in its own transaction, and waits for their deliveries. A
// machine that is too slow for the rate needs more time.
func (p *program) deliver(ctx context.Context, rate int, length time.Duration) error {
	n, began := max(1, int(float64(rate)*length.Seconds())), time.Now()
	at := func(i int) time.Time { return began.Add(time.Duration(i) * time.Second / time.Duration(rate)) }
	var group errgroup.Group
	for first := range firers {
		group.Go(func() (err error) {
			for i := first; i < n && err == nil; i += firers {
				sleepUntil(ctx, at(i))
				err = p.fire(ctx)
			}
			return err
		})
	}
	group.Go(func() (err error) {
		const batch = 1000
		for i := 0; p.prunes && i < n && err == nil; i += batch {
			sleepUntil(ctx, at(i))
			err = p.prune(ctx, min(batch, n-i))
		}
		return err
	})
	if err := group.Wait(); err != nil {
		return err
	}
	return p.await(ctx, 0)
}

func (p *program) fire(ctx context.Context) error {
	defer p.times.add(&p.times.transactions, time.Now())
	return pgx.BeginFunc(ctx, p.pool, func(tx pgx.Tx) error {
		_, err := p.store.Fire(ctx, tx, p.nextEvent())
		return err
	})
}

func (p *program) prune(ctx context.Context, n int) error {
	for n > 0 {
		pruned, err := p.store.Prune(ctx, store.PruneRequest{Keep: store.DefaultKeep, After: p.pruned, Limit: n})
		if err != nil {
			return err
		}
		if pruned.Events == 0 {
			return errors.New("no old events are left to delete: raise -scale")
		}
		n, p.pruned = n-int(pruned.Events), pruned.Next
	}
	return nil
}

// deliverBatches fires and delivers events as fast as possible.
func (p *program) deliverBatches(ctx context.Context, n int) error {
	const batch, backlog = 500, 5000
	for ; n > 0; n -= batch {
		events := make([]any, min(batch, n))
		for i := range events {
			events[i] = p.nextEvent()
		}
		if _, err := p.store.FireAll(ctx, events...); err != nil {
			return err
		}
		if err := p.await(ctx, backlog); err != nil {
			return err
		}
	}
	return p.await(ctx, 0)
}

// await waits until at most that many deliveries have not succeeded.
func (p *program) await(ctx context.Context, atMost int64) error {
	last, moved := int64(0), time.Now()
	for ctx.Err() == nil {
		switch left := p.owed.Load() - p.acked.Load(); {
		case left <= atMost:
			return nil
		case left != last:
			last, moved = left, time.Now()
		case time.Since(moved) > patience:
			return fmt.Errorf("%d deliveries did not succeed within %s", left, patience)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}

// upkeep does what autovacuum and a relay do about once a minute.
func (p *program) upkeep(ctx context.Context) error {
	return errors.Join(p.exec(ctx, `VACUUM (TRUNCATE false) delivery`), p.exec(ctx, `DELETE FROM tally`), p.store.Sample(ctx))
}

func sleepUntil(ctx context.Context, at time.Time) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(at)):
	}
}
