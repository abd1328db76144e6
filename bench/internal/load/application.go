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
		r.env.TaskCheck = l.TaskCheck
		r.network.delay.Store(0) // until the backlog is there
		app, err := r.open(ctx, s, func() {
			time.Sleep(l.Work)
			first()
			jobs.count()
		})
		if err != nil {
			return nil, err
		}
		place := r.placeOrders
		if l.Bulk {
			place = r.addInBulk
		}
		if err := place(ctx, app); err != nil {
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

// Through measures from the first business transaction to the last run, while both work at full speed.
func (l Load) Through(ctx context.Context, s system.System) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (sample Sample, err error) {
		jobs := newCountdown(l.Jobs)
		app, err := r.open(ctx, s, jobs.count)
		if err != nil {
			return nil, err
		}
		err = during(ctx, app.Serve, func(ctx context.Context) (err error) {
			sleep(ctx, 2*time.Second) // the system starts
			sample, err = r.sample(ctx, func() (time.Duration, error) {
				began := time.Now()
				if err := r.placeOrders(ctx, app); err != nil {
					return 0, err
				}
				if err := jobs.wait(ctx); err != nil {
					return 0, err
				}
				return jobs.endedAt.Sub(began), nil
			})
			return err
		})
		return sample, err
	})
}

// steadyRate is the transactions per second of an ordinary application. Steps then have no batches.
const steadyRate = 100

// Steady measures business transactions at steadyRate alongside the running system. The costs include these
// transactions. The latency is from the start of the n-th transaction to the n-th run.
func (l Load) Steady(ctx context.Context, s system.System) (Sample, error) {
	l.Jobs = max(1, int(l.Length.Seconds()*steadyRate))
	return l.measure(ctx, func(ctx context.Context, r *run) (sample Sample, err error) {
		ran := make(chan time.Time, l.Jobs)
		r.env.NotifyEach = true
		app, err := r.open(ctx, s, func() { ran <- time.Now() })
		if err != nil {
			return nil, err
		}
		var latencies []time.Duration
		err = during(ctx, app.Serve, func(ctx context.Context) (err error) {
			sleep(ctx, l.Length/5) // the system starts
			sample, err = r.sample(ctx, func() (_ time.Duration, err error) {
				latencies, err = r.placeSteadily(ctx, app, ran)
				return l.Length, err
			})
			return err
		})
		if err != nil {
			return nil, err
		}
		delete(sample, Rate)
		sample[P50], sample[P99] = percentiles(latencies)
		if cpu := sample[MachineCPU]; cpu > 0 {
			sample[PerCPU] = 1e6 / cpu
		}
		return sample, nil
	})
}

func (r *run) placeSteadily(ctx context.Context, app system.Instance, ran <-chan time.Time) ([]time.Duration, error) {
	placed := make([]time.Time, r.Jobs)
	ticks := time.Tick(time.Second / steadyRate)
	for i := range placed {
		<-ticks
		placed[i] = time.Now()
		if _, err := r.placeOrder(ctx, app); err != nil {
			return nil, err
		}
	}
	latencies := make([]time.Duration, r.Jobs)
	for i := range latencies {
		select {
		case at := <-ran:
			latencies[i] = at.Sub(placed[i])
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return latencies, nil
}

func (r *run) open(ctx context.Context, s system.System, job func()) (system.Instance, error) {
	r.env.Job = job
	return s.Open(ctx, &r.env)
}

func (r *run) placeOrders(ctx context.Context, app system.Instance) error {
	return write(ctx, upTo(r.Jobs), func(ctx context.Context) error {
		_, err := r.placeOrder(ctx, app)
		return err
	})
}

// addInBulk adds the jobs without their business rows, a batch in each transaction. It only works on PostgreSQL.
func (r *run) addInBulk(ctx context.Context, app system.Instance) error {
	var last atomic.Int64
	return write(ctx, upTo((r.Jobs+batch-1)/batch), func(ctx context.Context) error {
		end := int(last.Add(batch))
		return pgx.BeginFunc(ctx, r.env.Pool, func(tx pgx.Tx) (err error) {
			for id := end - batch; id < min(end, r.Jobs) && err == nil; id++ {
				err = app.Add(ctx, tx, r.order(id))
			}
			return err
		})
	})
}

// upTo returns a function that reports true n times.
func upTo(n int) func() bool {
	var calls atomic.Int64
	return func() bool { return calls.Add(1) <= int64(n) }
}

// write lets all writers place orders for as long as more reports true.
func write(ctx context.Context, more func() bool, place func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for range writers {
		group.Go(func() (err error) {
			for err == nil && more() {
				err = place(ctx)
			}
			return err
		})
	}
	return group.Wait()
}

func (r *run) placeOrder(ctx context.Context, app system.Instance) (id int, err error) {
	if r.OnMySQL {
		return r.placeOrderInMySQL(ctx, app)
	}
	err = pgx.BeginFunc(ctx, r.env.Pool, func(tx pgx.Tx) error {
		if err := tx.QueryRow(ctx, "INSERT INTO orders (note) VALUES ('x') RETURNING id").Scan(&id); err != nil {
			return err
		}
		return app.Add(ctx, tx, r.order(id))
	})
	return id, err
}

func (l Load) order(id int) system.Order {
	if l.Payloads != nil {
		return system.Order{ID: id, Data: l.Payloads[id%len(l.Payloads)]}
	}
	return system.Order{ID: id, Note: strings.Repeat("n", 200)}
}
