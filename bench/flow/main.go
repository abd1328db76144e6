// Command flow measures order, limits and fairness, and prints each figure with its goal.
//
// It uses the servers in WAYBILL_TEST_POSTGRES, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP, and removes everything
// that it created there. It needs PostgreSQL 15 or later. With -mysql, the store is in WAYBILL_TEST_MYSQL.
// bench/README.md describes the cases.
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
)

// bench has the servers and the flags.
type bench struct {
	postgres, mysql, redis, amqp string

	onMySQL bool
	cases   []string
	scale   float64
	runs    int
	json    bool
}

func (b bench) scaled(size int) int { return max(2, int(float64(size)*b.scale)) }

func (b bench) scaledTime(length time.Duration) time.Duration {
	return max(500*time.Millisecond, time.Duration(float64(length)*b.scale))
}

var cases = []struct {
	name    string
	measure func(bench, context.Context) ([]result, error)
}{
	{"hang", bench.hang}, {"backlog", bench.backlog}, {"slow-runs", bench.slowRuns}, {"stuck", bench.stuck},
	{"rate", bench.rate}, {"new-key", bench.newKey}, {"ordered", bench.orderedKeys}, {"targets", bench.targets},
	{"one-key", bench.oneKey}, {"blocked", bench.blocked}, {"snapshot", bench.snapshot},
	{"incoming", bench.incoming}, {"batches", bench.batches}, {"shared-rate", bench.sharedRate},
	{"inbox", bench.inbox},
}

// onlyPostgres has the cases that count PostgreSQL's buffers.
var onlyPostgres = []string{"blocked", "snapshot"}

func main() {
	b, err := parse(os.Args[1:])
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(0)
	case err != nil:
		fmt.Fprintln(os.Stderr, "flow:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.run(ctx, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "flow:", err)
		os.Exit(1)
	}
}

func parse(args []string) (bench, error) {
	b := bench{
		postgres: os.Getenv("WAYBILL_TEST_POSTGRES"),
		mysql:    os.Getenv("WAYBILL_TEST_MYSQL"),
		redis:    os.Getenv("WAYBILL_TEST_REDIS"),
		amqp:     os.Getenv("WAYBILL_TEST_AMQP"),
	}
	var names []string
	for _, known := range cases {
		names = append(names, known.name)
	}
	flags := flag.NewFlagSet("flow", flag.ContinueOnError)
	selected := flags.String("cases", strings.Join(names, ","), "the cases to measure")
	flags.Float64Var(&b.scale, "scale", 1, "factor for the numbers of rows and for the measured times")
	flags.IntVar(&b.runs, "runs", 3, "trials of each measurement; the report has their medians")
	flags.BoolVar(&b.json, "json", false, "print the report as JSON")
	flags.BoolVar(&b.onMySQL, "mysql", false, "keep the store in MySQL, and leave out River and the cases "+strings.Join(onlyPostgres, ", "))
	if err := flags.Parse(args); err != nil {
		return b, err
	}
	b.cases = strings.Split(*selected, ",")
	for _, name := range b.cases {
		if !slices.Contains(names, name) {
			return b, fmt.Errorf("unknown case %q: use some of %s", name, strings.Join(names, ","))
		}
	}
	if b.onMySQL {
		b.cases = slices.DeleteFunc(b.cases, func(name string) bool { return slices.Contains(onlyPostgres, name) })
	}
	switch {
	case flags.NArg() > 0:
		return b, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case !(b.scale > 0 && b.scale <= 100):
		return b, fmt.Errorf("-scale %v: use a number above 0, and at most 100", b.scale)
	case b.runs < 1:
		return b, fmt.Errorf("-runs %d: use 1 or more", b.runs)
	case b.postgres == "" || b.redis == "" || b.amqp == "":
		return b, errors.New("WAYBILL_TEST_POSTGRES, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP must be set: run `make bench-flow`")
	}
	return b, nil
}

// run measures the cases. One that fails does not end the others.
func (b bench) run(ctx context.Context, out, progress io.Writer) (err error) {
	report := []result{}
	for _, next := range cases {
		if !slices.Contains(b.cases, next.name) || ctx.Err() != nil {
			continue
		}
		began := time.Now()
		results, failed := next.measure(b, ctx)
		if failed != nil {
			err, results = errors.Join(err, fmt.Errorf("%s: %w", next.name, failed)), nil
		}
		for _, r := range results {
			report = append(report, r.judged(next.name))
		}
		fmt.Fprintf(progress, "%s took %s\n", next.name, time.Since(began).Round(time.Second))
	}
	if b.json {
		return errors.Join(err, json.NewEncoder(out).Encode(report))
	}
	printTable(out, report)
	return err
}
