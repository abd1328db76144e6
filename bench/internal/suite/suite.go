// Package suite is the command bench. cases.go lists the cases with their goals.
package suite

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// Main runs the command and exits. forwarders are further peers of the Outbox for RabbitMQ.
func Main(forwarders ...system.System) {
	load.BeReplica()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := Run(ctx, os.Args[1:], os.Stdout, os.Stderr, forwarders...)
	stop()
	os.Exit(code)
}

// Run returns the exit code. A missed goal is not an error, because it depends on the machine.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer, forwarders ...system.System) int {
	c, err := parse(args, stderr, forwarders)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return 2
	}
	tables, data := stdout, io.Discard
	if c.json {
		tables, data = stderr, stdout
	}
	if err := c.run(ctx, tables, data); err != nil {
		fmt.Fprintln(stderr, "bench:", err)
		return 1
	}
	return 0
}

func (c *config) run(ctx context.Context, tables, data io.Writer) (err error) {
	all := report{Go: runtime.Version(), CPUs: runtime.GOMAXPROCS(0), Payloads: len(c.base.Payloads)}
	all.DelayMS = c.base.Delay.Seconds() * 1000
	if all.Postgres, err = c.base.Describe(ctx); err != nil {
		return err
	}
	if all.MySQL, err = c.base.DescribeMySQL(ctx); err != nil {
		return err
	}
	all.printHead(tables)
	for _, selected := range c.selected {
		result, err := c.measure(ctx, selected)
		if err != nil {
			return err
		}
		result.print(tables)
		all.Cases = append(all.Cases, result)
	}
	encoder := json.NewEncoder(data)
	encoder.SetIndent("", "  ")
	return encoder.Encode(all)
}

// measure alternates between the systems, so that a busy machine affects all of them equally.
func (c *config) measure(ctx context.Context, b benchCase) (_ caseResult, err error) {
	if b.end != nil {
		defer func() { err = errors.Join(err, b.end()) }()
	}
	began, runs := time.Now(), c.runs
	if b.once {
		runs = 1
	}
	samples := make([][]load.Sample, len(b.rows))
	for range runs {
		if err := c.measureRound(ctx, b, samples); err != nil {
			return caseResult{}, err
		}
	}
	result := summarize(b, samples)
	result.Seconds = time.Since(began).Seconds()
	return result, nil
}

// stagger keeps the bursts of rows that run side by side from competing for the processors.
const stagger = 600 * time.Millisecond

// measureRound adds a sample for each row.
func (c *config) measureRound(ctx context.Context, b benchCase, samples [][]load.Sample) error {
	group, ctx := errgroup.WithContext(ctx)
	for i, row := range b.rows {
		measure := func() error {
			sample, err := c.measureRow(ctx, &b.rows[i])
			if err != nil {
				return fmt.Errorf("case %s, %s: %w", b.name, row.name, err)
			}
			samples[i] = append(samples[i], sample)
			return nil
		}
		if b.sideBySide {
			group.Go(measure)
			time.Sleep(stagger)
		} else if err := measure(); err != nil {
			return err
		}
	}
	return group.Wait()
}

// shortestRun keeps the start of a process from deciding a result.
const shortestRun = 5 * time.Second

// measureRow repeats a run with more jobs while it is shorter than shortestRun, unless -n has set their number.
func (c *config) measureRow(ctx context.Context, r *row) (load.Sample, error) {
	for {
		runtime.GC() // of the previous run
		sample, err := r.run(ctx, r.jobs)
		enough := int(sample[load.Rate] * shortestRun.Seconds())
		if err != nil || c.base.Jobs > 0 || r.fixed || r.jobs >= enough {
			return sample, err
		}
		r.jobs = enough * 13 / 10 // so that the following runs may be faster
	}
}
