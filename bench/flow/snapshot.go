package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// steady is a load that lasts as long as a snapshot.
type steady struct {
	name string
	setup
	backlog bool // of one key; otherwise events are fired
	keys    int
	gap     time.Duration // between two events
}

// snapshot runs its loads side by side, each in a database with its own snapshot.
func (b bench) snapshot(ctx context.Context) ([]result, error) {
	loads := []steady{
		{name: "one ordered key with a backlog", setup: setup{flow: ordered(), lasts: 5 * time.Millisecond}, backlog: true},
		{name: "one ordered key, 20 events a second", setup: setup{flow: ordered()}, keys: 1, gap: 50 * time.Millisecond},
		{name: "1000 ordered keys, 200 events a second", setup: setup{flow: ordered()}, keys: 1000, gap: 5 * time.Millisecond},
		{name: "without Flow, 20 events a second", keys: 1, gap: 50 * time.Millisecond},
	}
	measured := make([]aging, len(loads))
	group, ctx := errgroup.WithContext(ctx)
	for i, load := range loads {
		group.Go(func() error {
			return b.with(ctx, load.setup, func(p *program) error { return b.besideSnapshot(ctx, p, load, &measured[i]) })
		})
	}
	err := group.Wait()
	var results []result
	for i, load := range loads {
		r := result{What: load.name + ": buffers per delivery at the end", Value: measured[i].last}
		growth := r
		r.Against, r.Base = "just before the snapshot", measured[i].before
		growth.Against, growth.Base = "in its first seconds", measured[i].first
		if load.flow != nil {
			r.AtMost = 3
		}
		results = append(results, r, growth)
	}
	return results, err
}

// aging has the buffers per delivery before a snapshot, and in its first and last seconds.
type aging struct{ before, first, last float64 }

func (b bench) besideSnapshot(ctx context.Context, p *program, load steady, a *aging) error {
	length, period := b.scaledTime(5*time.Minute), b.scaledTime(15*time.Second)
	if load.backlog {
		if err := p.fillKey(ctx, int((length+3*period+time.Minute)/load.lasts)); err != nil {
			return err
		}
	}
	return p.serve(ctx, func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		measured := make(chan struct{})
		if !load.backlog {
			group.Go(func() error { return p.trickle(ctx, load, measured) })
		}
		group.Go(func() (err error) {
			defer close(measured)
			if err := errors.Join(p.awaitAcks(ctx, 1), sleep(ctx, period)); err != nil {
				return err
			}
			if a.before, err = p.buffersPerDelivery(ctx, period); err != nil {
				return err
			}
			return p.holdSnapshot(ctx, func() (err error) {
				end := time.Now().Add(length)
				if a.first, err = p.buffersPerDelivery(ctx, period); err == nil {
					err = sleep(ctx, time.Until(end.Add(-period)))
				}
				if err == nil {
					a.last, err = p.buffersPerDelivery(ctx, period)
				}
				return err
			})
		})
		return group.Wait()
	})
}

func (p *program) trickle(ctx context.Context, load steady, until <-chan struct{}) error {
	tick := time.NewTicker(load.gap)
	defer tick.Stop()
	for {
		select {
		case <-until:
			return nil
		case <-tick.C:
		}
		if _, err := p.store.FireAll(ctx, jobOf(rand.IntN(load.keys))); err != nil {
			return err
		}
	}
}

// holdSnapshot keeps all old row versions of the database while f runs, as a dump does.
func (p *program) holdSnapshot(ctx context.Context, f func() error) error {
	return pgx.BeginTxFunc(ctx, p.pool, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT FROM version`); err != nil {
			return err
		}
		return f()
	})
}

func (p *program) buffersPerDelivery(ctx context.Context, period time.Duration) (float64, error) {
	var delivered int64
	buffers, err := p.buffersDuring(ctx, func() error {
		before := p.acked.Load()
		err := errors.Join(sleep(ctx, period), p.awaitAcks(ctx, int(before)+1))
		delivered = p.acked.Load() - before
		return err
	})
	return buffers / float64(max(1, delivered)), err
}
