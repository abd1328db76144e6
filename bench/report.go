package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/bench/scratch"
)

// bench has the database and the options of all runs.
type bench struct {
	config
	scratch.Cleanup
	database string // URL of this program's own database
	pool     *pgxpool.Pool
	out      io.Writer
}

// run measures everything and writes the report.
func run(ctx context.Context, c config, out io.Writer) (err error) {
	b := &bench{config: c, out: out}
	defer func() { err = errors.Join(err, b.End()) }()
	if b.database, err = b.Database(ctx, c.postgres); err != nil {
		return err
	}
	options, err := pgxpool.ParseConfig(b.database)
	if err != nil {
		return errors.New("the URL of PostgreSQL is not valid")
	}
	options.MaxConns = 16
	if b.pool, err = pgxpool.NewWithConfig(ctx, options); err != nil {
		return err
	}
	b.OnEnd(func(context.Context) error { b.pool.Close(); return nil })
	var server string
	if err := b.pool.QueryRow(ctx, `SELECT format('PostgreSQL %s (fsync=%s, synchronous_commit=%s)',
		current_setting('server_version'), current_setting('fsync'), current_setting('synchronous_commit'))`).Scan(&server); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, %d CPUs, %s\n%d deliveries per run, medians of %d runs\n\n",
		runtime.Version(), runtime.GOMAXPROCS(0), server, c.deliveries, c.runs)
	if c.backends {
		return b.compareBackends(ctx)
	}
	if err := b.throughput(ctx); err != nil {
		return err
	}
	return b.asynqLatency(ctx)
}

// test delivers all events and returns the duration.
type test func(ctx context.Context, l *lane) (time.Duration, error)

// rate runs a test in a new lane and adds the deliveries per second to rates.
func (b *bench) rate(ctx context.Context, k kind, slots int, test test, rates *[]float64) error {
	return b.with(ctx, k, slots, func(l *lane) error {
		took, err := test(ctx, l)
		*rates = append(*rates, float64(b.deliveries)/took.Seconds())
		return err
	})
}

// throughput measures in rounds, so that a busy machine affects all numbers equally.
func (b *bench) throughput(ctx context.Context) error {
	asynq := kind{name: "asynq", queue: b.redis}
	tests := [3]test{sqlAlone, queueAlone, b.profiled}
	var rates [len(tests)][][]float64
	for t := range tests {
		rates[t] = make([][]float64, len(b.slots))
	}
	for range b.runs {
		for i, slots := range b.slots {
			for t, test := range tests {
				if err := b.rate(ctx, asynq, slots, test, &rates[t][i]); err != nil {
					return err
				}
			}
		}
	}
	sql, queue, both := rates[0], rates[1], rates[2]
	row := func(title string, cell func(i int) string) {
		fmt.Fprintf(b.out, "%-24s", title)
		for i := range b.slots {
			fmt.Fprintf(b.out, "%14s", cell(i))
		}
		fmt.Fprintln(b.out)
	}
	row("deliveries/s, slots:", func(i int) string { return fmt.Sprint(b.slots[i]) })
	row("SQL alone", func(i int) string { return fmt.Sprintf("%.0f", median(sql[i])) })
	row("Asynq alone", func(i int) string { return fmt.Sprintf("%.0f", median(queue[i])) })
	row("relay and worker", func(i int) string { return fmt.Sprintf("%.0f", median(both[i])) })
	row("  slowest and fastest", func(i int) string { return fmt.Sprintf("%.0f-%.0f", slices.Min(both[i]), slices.Max(both[i])) })
	row("  of the ideal rate", func(i int) string {
		return fmt.Sprintf("%.0f%%", 100*median(both[i])*(1/median(sql[i])+1/median(queue[i])))
	})
	return nil
}

// profiled calls deliver, with a CPU profile if -cpuprofile is set.
func (b *bench) profiled(ctx context.Context, l *lane) (time.Duration, error) {
	if b.profile == "" {
		return deliver(ctx, l)
	}
	file, err := os.Create(b.profile)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	if err := pprof.StartCPUProfile(file); err != nil {
		return 0, err
	}
	defer pprof.StopCPUProfile()
	return deliver(ctx, l)
}

func (b *bench) asynqLatency(ctx context.Context) error {
	if b.latency == 0 {
		return nil
	}
	fmt.Fprintf(b.out, "\nfrom fire to run, at %d events/s\n%-32s%12s%12s\n", firesPerSecond, "", "p50", "p99")
	k := kind{name: "asynq", queue: b.redis}
	p50, p99, err := b.percentiles(ctx, k)
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "%-32s%12s%12s\n", k.name, p50, p99)
	return nil
}

// backendSlots is the number of slots in the comparison of queues.
const backendSlots = 64

// compareBackends measures every kind of queue.
func (b *bench) compareBackends(ctx context.Context) error {
	other, err := b.Database(ctx, b.postgres)
	if err != nil {
		return err
	}
	kinds := []kind{
		{name: "asynq", queue: b.redis},
		{name: "river, the store's database", queue: "river:"},
		{name: "river, another database", queue: "river+" + other},
		{name: "rabbitmq, quorum queue", queue: b.amqp},
		{name: "rabbitmq, classic queue", queue: withParameter(b.amqp, "queue_type=classic")},
		{name: "local", queue: "local:"},
		{name: "local, sqlite store", queue: "local:", sqlite: true},
	}
	rates := make([][]float64, len(kinds))
	for range b.runs {
		for i, k := range kinds {
			if err := b.rate(ctx, k, backendSlots, deliver, &rates[i]); err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(b.out, "%-32s%14s%12s%12s\n", fmt.Sprintf("%d slots", backendSlots), "deliveries/s", "p50", "p99")
	for i, k := range kinds {
		p50, p99, err := b.percentiles(ctx, k)
		if err != nil {
			return err
		}
		fmt.Fprintf(b.out, "%-32s%14.0f%12s%12s\n", k.name, median(rates[i]), p50, p99)
	}
	return nil
}

// percentiles returns the median and the 99th percentile of the latency.
func (b *bench) percentiles(ctx context.Context, k kind) (p50, p99 time.Duration, err error) {
	err = b.with(ctx, k, backendSlots, func(l *lane) error {
		latencies, err := measureLatency(ctx, l)
		at := func(percent int) time.Duration {
			return latencies[(len(latencies)-1)*percent/100].Round(100 * time.Microsecond)
		}
		p50, p99 = at(50), at(99)
		return err
	})
	return p50, p99, err
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[(len(sorted)-1)/2]
}
