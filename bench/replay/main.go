// Command replay checks the planner against real workers. It sends the jobs of a CSV file through Waybill, sped up,
// once with too few slots and once with the advised ones, and compares the p99 wait with the forecast.
//
// It uses the server in WAYBILL_TEST_POSTGRES, and removes its databases afterwards.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/files"
	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/sizing"
	"github.com/waybill-go/waybill/store/postgres"
)

type bench struct {
	format    files.Format
	speed     int
	few       int
	wait      time.Duration
	due, runs []time.Duration // sped up
}

func main() {
	var b bench
	flag.IntVar(&b.speed, "speed", 5, "how many times faster than the file")
	flag.IntVar(&b.few, "slots", 5, "the slots that are too few")
	flag.DurationVar(&b.wait, "wait", planner.DefaultWait, "the goal for the p99 wait, in the file's time")
	flag.StringVar(&b.format.TimeColumn, "time-column", "", "as for bridge size")
	flag.StringVar(&b.format.TimeUnit, "time-unit", "", "as for bridge size")
	flag.StringVar(&b.format.RunColumn, "run-column", "", "as for bridge size")
	flag.StringVar(&b.format.RunUnit, "run-unit", "", "as for bridge size")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := b.run(ctx, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1)
	}
}

func (b *bench) run(ctx context.Context, path string) error {
	if path == "" || b.speed < 1 || b.few < 1 || b.wait <= 0 {
		return errors.New("pass a CSV file after the flags, and only values above 0")
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	jobs, err := files.Read(file, path, b.format)
	if err != nil {
		return err
	}
	if jobs.Runs == nil {
		return errors.New("the file has no run times: pass -run-column and -run-unit")
	}
	speed := time.Duration(b.speed)
	for i := range jobs.Due {
		b.due, b.runs = append(b.due, jobs.Due[i]/speed), append(b.runs, jobs.Runs[i]/speed)
	}
	b.wait /= speed
	fmt.Printf("%d jobs, %d times faster; all waits are in the file's time\n", len(b.due), b.speed)
	var both sync.WaitGroup
	var errs [2]error
	for i, slots := range []int{b.few, 0} {
		both.Go(func() { errs[i] = b.compare(ctx, slots) })
	}
	both.Wait()
	return errors.Join(errs[:]...)
}

// plan asks the planner about some slots, or about the advised ones if slots is 0.
func (b *bench) plan(ctx context.Context, trace *replay.Trace, slots int) (*planner.Replay, error) {
	q := planner.Question{Load: sizing.NewLoad(0), Wait: b.wait}
	q.Load.Workers = slots
	source := planner.Source{Traffic: func(context.Context) (*replay.Trace, error) { return trace, nil }}
	report, err := planner.Answer(ctx, source, planner.Request{Question: q})
	if err != nil {
		return nil, err
	}
	return report.Replay, nil
}

// compare plans for the faster traffic, because the time that Waybill itself takes doesn't shrink with the rest.
func (b *bench) compare(ctx context.Context, slots int) error {
	plan, err := b.plan(ctx, replay.FromTimes(time.Time{}, b.due, b.runs), slots)
	if err != nil {
		return err
	}
	limit := b.due[len(b.due)-1] + slices.Max(b.runs) + time.Duration(3*plan.WorstWait)*time.Second + time.Minute
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	p99, history, err := b.deliver(ctx, plan.Slots)
	if err != nil {
		return err
	}
	live, err := b.plan(ctx, history, plan.Slots)
	if err != nil {
		return err
	}
	speed := float64(b.speed)
	forecast, measured := speed*plan.LongWait, speed*p99.Seconds()
	fmt.Printf("%d slots: forecast %.1f s, measured %.1f s; the history replays to %.1f s and advises %d slots\n",
		plan.Slots, forecast, measured, speed*live.LongWait, live.Needed)
	switch {
	case math.Abs(forecast-measured) > max(1, measured/4):
		return fmt.Errorf("the forecast for %d slots is off by more than a quarter and a second", plan.Slots)
	case slots == 0 && p99 > b.wait:
		return errors.New("the advised slots miss the goal")
	}
	return nil
}

type job struct{ Index int }

// deliver runs the jobs, and measures each wait from the time at which it was to be fired.
func (b *bench) deliver(ctx context.Context, slots int) (p99 time.Duration, history *replay.Trace, err error) {
	var cleanup scratch.Cleanup
	defer func() { err = errors.Join(err, cleanup.End()) }()
	var began time.Time
	ended := make(chan time.Duration, len(b.due))
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.On(reg, "work", func(ctx context.Context, j job) error {
		wait := time.Since(began) - b.due[j.Index]
		clock.Sleep(ctx, b.runs[j.Index])
		ended <- wait
		return nil
	}, waybill.Options{Timeout: slices.Max(b.runs) + time.Minute})
	st, err := open(ctx, &cleanup, reg)
	if err != nil {
		return 0, nil, err
	}
	began = time.Now().Add(time.Second) // the worker is ready by then
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	running.Go(func() {
		stop(bridge.Run(ctx, st, local.New(), bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)}))
	})
	for next := 0; next < len(b.due) && clock.Sleep(ctx, b.due[next]-time.Since(began)); {
		var due []any
		for ; next < len(b.due) && b.due[next] <= time.Since(began); next++ {
			due = append(due, job{next})
		}
		if _, err := st.FireAll(ctx, due...); err != nil {
			return 0, nil, err
		}
	}
	waits := make([]time.Duration, len(b.due))
	for i := range waits {
		select {
		case waits[i] = <-ended:
		case <-ctx.Done():
			return 0, nil, context.Cause(ctx)
		}
	}
	slices.Sort(waits)
	history, err = replay.OfLane(ctx, st, waybill.DefaultLane, time.Time{}, time.Time{})
	return waits[(99*len(waits)-1)/100], history, err
}

func open(ctx context.Context, cleanup *scratch.Cleanup, reg *waybill.Registry) (*postgres.Store, error) {
	url, err := cleanup.Database(ctx, os.Getenv("WAYBILL_TEST_POSTGRES"))
	if err != nil {
		return nil, err
	}
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return nil, err
	}
	cleanup.OnEnd(func(context.Context) error {
		pool.Close()
		return nil
	})
	if _, err := postgres.Migrate(ctx, pool); err != nil {
		return nil, err
	}
	return postgres.Open(ctx, pool, reg)
}
