package suite

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/bench/internal/load"
	"github.com/waybill-go/waybill/bench/internal/system"
)

// config has the servers and the flags.
type config struct {
	base                  load.Load // of all cases
	runs                  int
	slots                 []int
	steady, latency, idle time.Duration
	phase, fleet, pooler  time.Duration
	history               int
	profile               string
	json                  bool
	waits                 waitsFlags
	selected              []benchCase
}

const defaultCases = "steady,fire,through,outbox-network,outbox-empty,outbox-100,local,latency,idle,rabbitmq,ideal," +
	"queues,api,setup,table,network,ontx,inbox,history,mysql,waits,pooler"

func parse(args []string, stderr io.Writer, forwarders []system.System) (*config, error) {
	c := &config{slots: []int{laneSlots}, base: load.Load{
		Postgres: os.Getenv("WAYBILL_TEST_POSTGRES"), MySQL: os.Getenv("WAYBILL_TEST_MYSQL"),
		Redis: os.Getenv("WAYBILL_TEST_REDIS"), AMQP: os.Getenv("WAYBILL_TEST_AMQP"),
	}}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(stderr)
	cases := flags.String("cases", defaultCases, "`names` of cases, or their first words")
	only := flags.String("only", "", "measure only the systems with these `names`, such as waybill-local,river")
	backends := flags.Bool("backends", false, "measure every kind of queue; the same as -cases backends")
	payloads := flags.String("payloads", "", "use each line of this JSON Lines `file` as a payload")
	flags.BoolVar(&c.json, "json", false, "write JSON to stdout, and the tables to stderr")
	flags.IntVar(&c.base.Jobs, "n", 0, "jobs per run (default: enough for 5 s)")
	flags.IntVar(&c.runs, "runs", 3, "runs of each system; the report has their medians")
	flags.Func("slots", "`numbers` of slots in the case ideal, one table for each (default 64)", c.setSlots)
	flags.DurationVar(&c.steady, "steady", 10*time.Second, "duration of a run of the steady and api cases, or 0 for none")
	flags.DurationVar(&c.latency, "latency", 5*time.Second, "duration of a run that measures latency, or 0 for none")
	flags.DurationVar(&c.idle, "idle", 10*time.Second, "how long the case idle counts requests, or 0 for none")
	flags.DurationVar(&c.phase, "phase", 3*time.Second, "duration of a run of the table and setup cases, or 0 for none")
	flags.DurationVar(&c.fleet, "fleet", time.Minute, "how long the processes of the fleet cases are idle; their jobs take two thirds of that")
	flags.DurationVar(&c.pooler, "pooler", time.Minute, "how long the pooler cases add lone jobs, or 0 for no such case")
	flags.DurationVar(&c.base.Delay, "delay", 0, "delay each answer of a server by this `time`, as a network does")
	flags.IntVar(&c.history, "history", 1_000_000, "old `events` in the history cases, or 0 for no such case")
	flags.BoolVar(&c.base.NoWindow, "no-window", false, "enqueue all due deliveries at once, in the cases latency, ideal and backends")
	flags.StringVar(&c.profile, "cpuprofile", "", "write a CPU profile of the last run of Waybill that measures CPU time to this `file`")
	c.waits.declare(flags)
	switch err := flags.Parse(args); {
	case err != nil:
		return nil, err
	case flags.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case c.runs < 1 || min(c.base.Jobs, c.history) < 0 || min(c.steady, c.latency, c.idle, c.phase, c.fleet, c.pooler, c.base.Delay) < 0:
		return nil, errors.New("-runs must be at least 1, and -n, -history, -steady, -latency, -idle, -phase, -fleet, -pooler " +
			"and -delay must not be negative")
	case c.waits.workers < 0 || c.waits.slots < 0 || c.waits.slots == 1: // a single slot can't be shared with a job that hangs
		return nil, errors.New("-workers must be at least 1, and -worker-slots at least 2")
	case c.base.Postgres == "" || c.base.MySQL == "" || c.base.Redis == "" || c.base.AMQP == "":
		return nil, errors.New("WAYBILL_TEST_POSTGRES, WAYBILL_TEST_MYSQL, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP " +
			"must be set: run `make bench`")
	}
	if *backends {
		*cases = "backends"
	}
	if err := c.readPayloads(*payloads); err != nil {
		return nil, fmt.Errorf("-payloads: %w", err)
	}
	if err := c.selectCases(c.cases(forwarders), *cases); err != nil {
		return nil, err
	}
	return c, c.selectSystems(*only)
}

func (c *config) setSlots(list string) error {
	c.slots = nil
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return errors.New("use numbers such as 16,64")
		}
		c.slots = append(c.slots, n)
	}
	return nil
}

func (c *config) readPayloads(path string) error {
	if path == "" {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		line = bytes.TrimSpace(line)
		if json.Valid(line) {
			c.base.Payloads = append(c.base.Payloads, line)
		} else if len(line) > 0 {
			return fmt.Errorf("line %d of %s is not JSON: write one value on each line", i+1, path)
		}
	}
	if c.base.Payloads == nil {
		return fmt.Errorf("%s is empty", path)
	}
	return nil
}

func (c *config) selectCases(all []benchCase, list string) error {
	for name := range strings.SplitSeq(list, ",") {
		found := slices.DeleteFunc(slices.Clone(all), func(b benchCase) bool { return !strings.HasPrefix(b.name+"-", name+"-") })
		if len(found) == 0 {
			return fmt.Errorf("-cases: there is no case %q: use some of %s,backends,fleet", name, defaultCases)
		}
		c.selected = append(c.selected, slices.DeleteFunc(found, func(b benchCase) bool { return b.off })...)
	}
	return nil
}

func (c *config) selectSystems(list string) error {
	if list == "" {
		return nil
	}
	names := strings.Split(list, ",")
	var known []string
	for i, b := range c.selected {
		for _, r := range b.rows {
			known = append(known, r.name)
		}
		c.selected[i].rows = slices.DeleteFunc(slices.Clone(b.rows), func(r row) bool { return !slices.Contains(names, r.name) })
	}
	slices.Sort(known)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("-only: the cases have no system %q: use some of %s", name, strings.Join(slices.Compact(known), ","))
		}
	}
	c.selected = slices.DeleteFunc(c.selected, func(b benchCase) bool { return len(b.rows) == 0 })
	return nil
}
