package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/bench/internal/system"
	"github.com/waybill-go/waybill/internal/test/pgbouncer"
)

// loneGap is the shortest time between two lone jobs. After it, a relay no longer polls quickly because of the earlier one.
const loneGap = 520 * time.Millisecond

// Lone measures the time from the commit of a lone job to its start, and then counts the transactions of the idle
// replicas. In this order, its cleanup doesn't disturb the last jobs of the systems that run beside it.
func (l Load) Lone(ctx context.Context, s system.System) (Sample, error) {
	orders := newLedger()
	return l.onReplicas(ctx, s, orders.receive, func(ctx context.Context, d *deployment) (Sample, error) {
		for began := time.Now(); time.Since(began) < l.Length; sleep(ctx, loneGap+rand.N(loneGap)) {
			id, committed, err := d.placeAnywhere(ctx)
			if err != nil {
				return nil, err
			}
			orders.commit(id, committed)
		}
		latencies, _, err := orders.await(ctx)
		if err != nil {
			return nil, err
		}
		idle, err := d.idleRequests(ctx, l.Length/6)
		p50, p99 := percentiles(latencies)
		return Sample{P50: p50, P99: p99, Transactions: idle[Transactions]}, err
	})
}

// LoneAndOrdered is Lone, followed by a run that measures how long an ordered key idles between two jobs.
func (l Load) LoneAndOrdered(ctx context.Context, s system.System) (Sample, error) {
	sample, err := l.Lone(ctx, s)
	if err != nil {
		return nil, err
	}
	ordered, err := l.keyIdle(ctx, s)
	maps.Copy(sample, ordered)
	return sample, err
}

// keyIdle varies the length of the jobs, so that they can't fall into step with a poll.
func (l Load) keyIdle(ctx context.Context, s system.System) (Sample, error) {
	l.Keys, l.Jobs = 1, 2+int(l.Length.Seconds()/2)
	jobs := newCountdown(l.Jobs)
	var mu sync.Mutex
	var ended time.Time
	var idle time.Duration
	work := func([]byte) {
		mu.Lock()
		defer mu.Unlock()
		if !ended.IsZero() {
			idle += time.Since(ended)
		}
		time.Sleep(rand.N(600 * time.Millisecond))
		ended = time.Now()
		jobs.count()
	}
	return l.onReplicas(ctx, s, work, func(ctx context.Context, d *deployment) (Sample, error) {
		for range l.Jobs {
			if _, _, err := d.placeAnywhere(ctx); err != nil {
				return nil, err
			}
		}
		if err := jobs.wait(ctx); err != nil {
			return nil, err
		}
		return Sample{KeyIdle: idle.Seconds() * 1000 / float64(l.Jobs-1)}, nil
	})
}

// deployment has the replicas of an application. They only share their servers, because replicas with the same store or
// queue value would wake each other, which separate processes can't do.
type deployment struct {
	*run
	system system.System
	pools  []*pgxpool.Pool
	apps   []system.Instance
}

// onReplicas calls f while the replicas are running.
func (l Load) onReplicas(
	ctx context.Context, s system.System, receive func([]byte), f func(context.Context, *deployment) (Sample, error),
) (Sample, error) {
	return l.measure(ctx, func(ctx context.Context, r *run) (sample Sample, err error) {
		d := &deployment{run: r, system: s}
		r.network.delay.Store(0) // until the tables are there
		var serve []func(context.Context) error
		for i := range l.Replicas {
			if err := d.addReplica(ctx, receive); err != nil {
				return nil, err
			}
			serve = append(serve, func(ctx context.Context) error {
				sleep(ctx, time.Duration(i)*time.Second/time.Duration(l.Replicas)) // real replicas don't poll in step
				return d.apps[i].Serve(ctx)
			})
		}
		r.network.delay.Store(int64(l.Delay))
		err = during(ctx, system.Together(serve...), func(ctx context.Context) (err error) {
			sleep(ctx, time.Second+l.Length/10) // the replicas find out whether they get notifications
			sample, err = f(ctx, d)
			return err
		})
		return sample, err
	})
}

// addPooler replaces the database's URL with one that leads through PgBouncer, if the run is Pooled.
func (r *run) addPooler() (err error) {
	if !r.Pooled {
		return nil
	}
	config := pgbouncer.Config{Postgres: r.database, Mode: "transaction", Connections: pgbouncer.DefaultConnections}
	if config.Dir, err = os.MkdirTemp("", "waybill-bench-"); err != nil {
		return err
	}
	r.env.OnEnd(func(context.Context) error { return os.RemoveAll(config.Dir) })
	pooled, stop, err := config.Start()
	if err != nil {
		return err
	}
	r.env.OnEnd(func(context.Context) error {
		if crashes := stop(); len(crashes) > 0 {
			return fmt.Errorf("PgBouncer crashed during the measurement: %s", crashes[0])
		}
		return nil
	})
	r.database = withParameter(pooled, "default_query_exec_mode=cache_describe") // as the manual advises
	if r.Delay > 0 {
		r.database, err = r.network.proxy(&r.env.Cleanup, r.database)
	}
	return err
}

func (d *deployment) addReplica(ctx context.Context, receive func([]byte)) error {
	config, err := pgxpool.ParseConfig(d.database)
	if err != nil {
		return errors.New("the URL of PostgreSQL is not valid")
	}
	config.MaxConns = poolSize
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	env := &system.Env{
		Pool: pool, Redis: d.Redis, AMQP: d.AMQP, Name: d.env.Name, Slots: d.Slots, Keys: d.Keys,
		Job: func() {}, Receive: receive, Acks: true, Untuned: true, Migrated: len(d.apps) > 0,
	}
	d.env.OnEnd(func(context.Context) error { defer pool.Close(); return env.End() })
	app, err := d.system.Open(ctx, env)
	d.pools, d.apps = append(d.pools, pool), append(d.apps, app)
	return err
}

// placeAnywhere runs a business transaction on a random replica.
func (d *deployment) placeAnywhere(ctx context.Context) (id int, committed time.Time, err error) {
	i := rand.N(len(d.apps))
	err = pgx.BeginFunc(ctx, d.pools[i], func(tx pgx.Tx) error {
		err := tx.QueryRow(ctx, "INSERT INTO orders (note) VALUES ('x') RETURNING id").Scan(&id)
		if err != nil || d.system.OutsideTx {
			return err
		}
		return d.apps[i].Add(ctx, tx, d.order(id))
	})
	committed = time.Now()
	if err == nil && d.system.OutsideTx {
		err = d.apps[i].Add(ctx, nil, d.order(id))
	}
	return id, committed, err
}
