// Command scale measures what one delivery costs, at a usual size and at ten times that size. It
// also prints the capacity tables of docs/performance.md.
//
// It uses the servers in WAYBILL_TEST_POSTGRES and WAYBILL_TEST_REDIS, and removes everything that it
// created there. PostgreSQL 15 or later must run on the same Linux machine and have no other work,
// because the command reads the CPU time of all its processes. The full sizes need 8 GB of disk.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/waybill-go/waybill/bench/internal/scratch"
)

// config has the servers and the flags.
type config struct {
	postgres, redis string

	cases []string
	scale float64
	runs  int
	rate  int
	trial time.Duration
	json  bool
}

func (c config) scaled(size int) int { return max(1, int(float64(size)*c.scale)) }

func main() {
	c, err := parse(os.Args[1:])
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(0)
	case err != nil:
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, c, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func parse(args []string) (config, error) {
	c := config{postgres: os.Getenv("WAYBILL_TEST_POSTGRES"), redis: os.Getenv("WAYBILL_TEST_REDIS")}
	var names []string
	for _, known := range cases {
		names = append(names, known.name)
	}
	flags := flag.NewFlagSet("scale", flag.ContinueOnError)
	selected := flags.String("cases", strings.Join(names, ","), "the cases to measure")
	flags.Float64Var(&c.scale, "scale", 1, "factor for the numbers of rows and for the age of the snapshot")
	flags.IntVar(&c.runs, "runs", 3, "trials of each size; the report has their medians")
	flags.IntVar(&c.rate, "rate", 1000, "deliveries per second while sizes are compared")
	flags.DurationVar(&c.trial, "turn", 5*time.Second, "measured time of one trial")
	flags.BoolVar(&c.json, "json", false, "print the report as JSON")
	if err := flags.Parse(args); err != nil {
		return c, err
	}
	c.cases = strings.Split(*selected, ",")
	for _, name := range c.cases {
		if !slices.Contains(names, name) {
			return c, fmt.Errorf("unknown case %q: use some of %s", name, strings.Join(names, ","))
		}
	}
	switch {
	case flags.NArg() > 0:
		return c, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case !(c.scale > 0 && c.scale <= 100):
		return c, fmt.Errorf("-scale %v: use a number above 0, and at most 100", c.scale)
	case c.runs < 1 || c.rate < 1 || c.trial <= 0:
		return c, errors.New("-runs, -rate and -turn must be above 0")
	case c.postgres == "" || c.redis == "":
		return c, errors.New("WAYBILL_TEST_POSTGRES and WAYBILL_TEST_REDIS must be set: run `make bench-scale`")
	}
	return c, nil
}

// bench is one run of the command.
type bench struct {
	config
	meter    *meter
	snapshot *snapshot
	report   report
}

type benchCase struct {
	name    string
	measure func(*bench, context.Context, *scratch.Cleanup) error
}

// The snapshot is last, because it ages during the other cases.
var cases = []benchCase{
	{"capacity", (*bench).capacity}, {"databases", (*bench).databases}, {"memory", (*bench).memory},
	receivers.named("receivers"), backlog.named("backlog"), due.named("due"), claimed.named("claimed"),
	expired.named("expired"), labels.named("labels"), history.named("history"), {"keys", (*bench).keys},
	{"snapshot", (*bench).besideSnapshot},
}

// run measures the cases. One that fails does not end the others.
func run(ctx context.Context, c config, out, progress io.Writer) (err error) {
	b := &bench{config: c}
	var whole scratch.Cleanup
	defer func() { err = errors.Join(err, whole.End()) }()
	if b.meter, err = newMeter(ctx, c, &whole); err != nil {
		return err
	}
	if slices.Contains(c.cases, "snapshot") {
		if b.snapshot, err = b.openSnapshot(ctx, &whole); err != nil {
			return err
		}
	}
	for _, next := range cases {
		if !slices.Contains(c.cases, next.name) || ctx.Err() != nil {
			continue
		}
		began := time.Now()
		var cleanup scratch.Cleanup
		if failed := errors.Join(next.measure(b, ctx, &cleanup), cleanup.End()); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", next.name, failed))
		}
		fmt.Fprintf(progress, "%s took %s\n", next.name, time.Since(began).Round(time.Second))
	}
	if c.json {
		return errors.Join(err, json.NewEncoder(out).Encode(b.report))
	}
	b.report.print(out)
	return err
}
