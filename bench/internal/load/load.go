// Package load has the measurements. Each call is one run, in a new database unless it has a History.
//
// application.go and idle.go measure any system as an application uses it. lane.go, throughput.go
// and latency.go measure Waybill's relay and worker with each queue. mysql.go has what differs on MySQL.
// shop.go follows each task of an outbox to its handler, and history.go does that beside the old events of fill.go.
// fleet.go measures many processes, each of which runs replica.go. waits.go measures how soon jobs start on several workers,
// and pooler.go how soon they start behind PgBouncer. inbox.go measures consumers of RabbitMQ.
package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// Load describes a run.
type Load struct {
	Postgres, MySQL, Redis, AMQP string // URLs
	OnMySQL                      bool   // instead of PostgreSQL

	Jobs      int
	Slots     int
	Replicas  int               // in Fleet and Lone
	Pooled    bool              // PostgreSQL is behind PgBouncer
	Work      time.Duration     // of one job
	Delay     time.Duration     // of each answer of a server
	Length    time.Duration     // of a measurement of latency or of an idle system
	Payloads  []json.RawMessage // used in rotation; nil for small generated ones
	NoWindow  bool
	Keys      int           // how many ordered keys the jobs have, or 0 for no order
	Lanes     bool          // three instead of one
	Bulk      bool          // Drain adds its backlog in large transactions, to save time
	TaskCheck time.Duration // the TaskCheckInterval of Asynq's server in Drain
	Profile   string        // the file for a CPU profile

	CountsTrips bool // the samples have RoundTrips; only on PostgreSQL

	shared      *run // has the database to use instead of an empty one
	countsPages bool
}

// run has the resources of one measurement.
type run struct {
	Load
	env      system.Env
	database string // its URL
	network  network
	trips    trips
	// threads has each thread of the machine. Ended threads stay, or the sum of their times would fall during a run.
	threads map[string]thread
	// metering is the CPU time spent on reading the costs, which would distort a run of a few hundred jobs.
	metering time.Duration
}

func (l Load) newRun() *run {
	env := system.Env{Redis: l.Redis, AMQP: l.AMQP, Name: "bench_" + scratch.Random(), Slots: l.Slots, Keys: l.Keys, Lanes: l.Lanes}
	return &run{Load: l, env: env, threads: map[string]thread{}}
}

// measure creates a database, calls f and removes everything.
func (l Load) measure(ctx context.Context, f func(context.Context, *run) (Sample, error)) (_ Sample, err error) {
	limit := 2*time.Minute + 3*l.Length + time.Duration(l.Jobs)*20*(time.Millisecond+l.Delay)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the run did not end within %s", limit))
	defer cancel()
	r := l.newRun()
	defer func() { err = errors.Join(err, r.env.End()) }()
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	return f(ctx, r)
}

// poolSize is the number of the application's connections.
const poolSize = 16

func (r *run) connect(ctx context.Context) (err error) {
	if err := r.addDelay(); err != nil {
		return err
	}
	if s := r.shared; s != nil {
		r.database, r.env.Name, r.env.Pool, r.env.DB, r.env.DSN = s.database, s.env.Name, s.env.Pool, s.env.DB, s.env.DSN
		return nil
	}
	if r.OnMySQL {
		return r.connectMySQL(ctx)
	}
	if r.database, err = r.env.Database(ctx, r.Postgres); err != nil {
		return err
	}
	if err := r.addPooler(); err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(r.database)
	if err != nil {
		return errors.New("the URL of PostgreSQL is not valid")
	}
	config.MaxConns = poolSize
	if r.CountsTrips {
		config.ConnConfig.Tracer = &r.trips
	}
	if r.env.Pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
		return err
	}
	r.env.OnEnd(func(context.Context) error { r.env.Pool.Close(); return nil })
	for range writers { // logins are not part of a measurement
		conn, err := r.env.Pool.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
	}
	_, err = r.env.Pool.Exec(ctx, "CREATE TABLE orders (id bigserial PRIMARY KEY, note text)")
	return err
}

// Describe returns the version and the durability of PostgreSQL.
func (l Load) Describe(ctx context.Context) (text string, err error) {
	_, err = l.measure(ctx, func(ctx context.Context, r *run) (Sample, error) {
		return nil, r.env.Pool.QueryRow(ctx, `SELECT format('%s, fsync=%s, synchronous_commit=%s',
			current_setting('server_version'), current_setting('fsync'), current_setting('synchronous_commit'))`).Scan(&text)
	})
	return text, err
}

// during runs serve until f has returned.
func during(ctx context.Context, serve, f func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	serving, stop := context.WithCancel(ctx)
	group.Go(func() error { return serve(serving) })
	group.Go(func() error { defer stop(); return f(ctx) })
	return group.Wait()
}
