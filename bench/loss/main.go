// Command loss counts orders that are committed and whose task never runs. It compares plain Asynq on a Redis with
// "appendonly yes" to the Asynq Outbox, under several faults. bench/README.md describes the method.
//
// The command starts its own Redis servers on loopback, and needs redis-server 7 or later. It uses the server in
// WAYBILL_TEST_POSTGRES or, with -mysql, in WAYBILL_TEST_MYSQL, and removes everything that it created there. For
// the fault crash, it starts a database server of its own instead. It fails if the Outbox loses a task or runs the task
// of an order that rolled back.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"
)

// options are the same for all trials of a run.
type options struct {
	Rate, Kills int
	MySQL       bool
	Calm        time.Duration
}

func main() {
	runAsShop()
	var o options
	names := flag.String("faults", strings.Join(faults, ","), "the faults to run")
	flag.IntVar(&o.Rate, "rate", 100, "requests per second, for each system")
	flag.IntVar(&o.Kills, "kills", 20, "how often the program is killed")
	flag.DurationVar(&o.Calm, "calm", 5*time.Second, "how long the load runs before and after a fault")
	flag.BoolVar(&o.MySQL, "mysql", false, "keep the orders and the Outbox in MySQL")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if _, err := run(ctx, o, strings.Split(*names, ","), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "loss:", err)
		os.Exit(1)
	}
}

// run puts the systems under load side by side, for one fault after the other. The wait for recovery needs almost
// no CPU, so it overlaps with the next faults.
func run(ctx context.Context, o options, chosen []string, out io.Writer) (trials []*trial, err error) {
	if slices.ContainsFunc(chosen, func(fault string) bool { return !slices.Contains(faults, fault) }) || o.Rate <= 0 {
		return nil, fmt.Errorf("use a positive -rate, and -faults from %s", strings.Join(faults, ","))
	}
	var loaded, ended sync.WaitGroup
	for _, fault := range chosen {
		fmt.Fprintln(out, "fault:", fault)
		for _, system := range systems {
			if fault == crash && system != withOutbox { // plain Asynq keeps nothing in the database
				continue
			}
			t := &trial{options: o, fault: fault, shop: shop{System: system, Rate: o.Rate, MySQL: o.MySQL}}
			trials = append(trials, t)
			loaded.Add(1)
			ended.Go(func() { t.run(ctx, loaded.Done) })
		}
		loaded.Wait()
	}
	fmt.Fprintln(out, "waiting for the recovery of tasks, which can take three minutes after a kill of a shop or Redis")
	ended.Wait()
	return trials, report(out, trials)
}

// report prints the table. It returns the errors of the trials, and an error if the Outbox broke its guarantee.
func report(out io.Writer, trials []*trial) (err error) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "fault\tsystem\tcommitted\tlost\tlost silently\tfailed requests\trolled back, ran\tran twice")
	for _, t := range trials {
		if t.err != nil {
			err = errors.Join(err, fmt.Errorf("%s, %s: %w", t.fault, t.shop.System, t.err))
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\n",
			t.fault, t.shop.System, t.committed, t.lost, t.silent, t.failed, t.rolledBack, t.twice)
		if t.shop.System == withOutbox && t.lost+t.rolledBack > 0 {
			err = errors.Join(err, fmt.Errorf("%s: the tasks of the Outbox do not match the orders", t.fault))
		}
	}
	return errors.Join(err, table.Flush())
}
