package load

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// writers is the number of connections with business transactions.
const writers = 8

// Fire measures business transactions. Each inserts one row and adds one job. No worker runs.
func (l Load) Fire(ctx context.Context, s system.System) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		app, err := r.open(ctx, s, func() {})
		if err != nil {
			return nil, err
		}
		return r.sample(ctx, func() (time.Duration, error) {
			began := time.Now()
			err := r.placeOrders(ctx, app)
			return time.Since(began), err
		})
	})
}

// Drain measures a backlog, from the end of its first job to the end of its last one.
func (l Load) Drain(ctx context.Context, s system.System) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		first, jobs := sync.OnceValue(time.Now), newCountdown(l.Jobs)
		app, err := r.open(ctx, s, func() {
			time.Sleep(l.Work)
			first()
			jobs.count()
		})
		if err != nil {
			return nil, err
		}
		if err := r.placeOrders(ctx, app); err != nil {
			return nil, err
		}
		r.network.delay.Store(int64(l.Delay))
		return r.sample(ctx, func() (time.Duration, error) {
			if err := during(ctx, app.Serve, jobs.wait); err != nil {
				return 0, err
			}
			return jobs.endedAt.Sub(first()), nil
		})
	})
}

func (r *run) open(ctx context.Context, s system.System, job func()) (system.Instance, error) {
	if _, err := r.env.Pool.Exec(ctx, "CREATE TABLE orders (id bigserial PRIMARY KEY, note text)"); err != nil {
		return system.Instance{}, err
	}
	r.env.Job = job
	return s.Open(ctx, &r.env)
}

func (r *run) placeOrders(ctx context.Context, app system.Instance) error {
	group, ctx := errgroup.WithContext(ctx)
	place := func(tx pgx.Tx) error {
		var id int
		if err := tx.QueryRow(ctx, "INSERT INTO orders (note) VALUES ('x') RETURNING id").Scan(&id); err != nil {
			return err
		}
		return app.Add(ctx, tx, r.order(id))
	}
	var begun atomic.Int64
	for range writers {
		group.Go(func() (err error) {
			for err == nil && begun.Add(1) <= int64(r.Jobs) {
				err = pgx.BeginFunc(ctx, r.env.Pool, place)
			}
			return err
		})
	}
	return group.Wait()
}

func (l Load) order(id int) system.Order {
	if l.Payloads != nil {
		return system.Order{ID: id, Data: l.Payloads[id%len(l.Payloads)]}
	}
	return system.Order{ID: id, Note: strings.Repeat("n", 200)}
}
