package suite

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"strings"

	"github.com/waybill-go/waybill/bench/internal/load"
)

// waitsFlags change the scenarios of the waits cases.
type waitsFlags struct {
	seed                   uint64
	workers, slots         int
	relayInEach, processes bool
}

func (w *waitsFlags) declare(flags *flag.FlagSet) {
	flags.Uint64Var(&w.seed, "seed", 1, "`number` that decides the traffic of the waits cases, or 0 for no such case")
	flags.IntVar(&w.workers, "workers", 0, "workers in the waits cases (default: 3 to 7, depending on the case)")
	flags.IntVar(&w.slots, "worker-slots", 0, "slots of each worker in the waits cases (default: 4 in waits-burst4, otherwise 10)")
	flags.BoolVar(&w.relayInEach, "relay-in-each", false, "run a relay in each worker of the waits cases, instead of one for all")
	flags.BoolVar(&w.processes, "processes", false, "run each worker of the waits cases in a process of its own")
}

func (c *config) waitsCases() (all []benchCase) {
	w := c.waits
	for _, s := range load.Scenarios(w.seed) {
		s.Workers, s.Slots = cmp.Or(w.workers, s.Workers), cmp.Or(w.slots, s.Slots)
		s.RelayInEach, s.Processes = w.relayInEach, w.processes
		all = append(all, c.waitsOf(s))
	}
	return all
}

func (c *config) waitsOf(s load.Scenario) benchCase {
	calculated := s.Calculated()
	b := benchCase{name: "waits-" + s.Name, title: c.waitsTitle(s, calculated), once: true, sideBySide: true, off: c.waits.seed == 0}
	add := func(name string, who load.Contender) {
		run := func(ctx context.Context, _ int) (load.Sample, error) { return c.base.Waits(ctx, s, who) }
		b.rows = append(b.rows, row{name: name, run: run})
	}
	slackMS := 750.0
	if s.Hangs { // workers first have to find the receiver slow, and then get its messages out of the queue
		slackMS = 3000
	}
	for _, q := range []load.Queue{load.Asynq, load.River, load.RabbitMQ, load.Local} {
		name := own + string(q)
		add(name, load.Contender{Queue: q})
		for _, figure := range waitFigures {
			b.goals = append(b.goals, goal{System: name, Figure: figure, AtMost: math.Round(1.1*calculated[figure] + slackMS)})
		}
		if !s.Hangs {
			b.goals = append(b.goals, goal{System: name, Figure: load.Messages, AtMost: 1.1})
		}
	}
	for _, q := range []load.Queue{load.Asynq, load.River, load.RabbitMQ} {
		add(string(q), load.Contender{Queue: q, Plain: true})
	}
	return b
}

var waitFigures = []load.Figure{load.BusyP99, load.OthersP99}

func (c *config) waitsTitle(s load.Scenario, calculated load.Sample) string {
	workers, relays := "workers", "one relay"
	if s.Processes {
		workers = "processes"
	}
	if s.RelayInEach {
		relays = "a relay in each"
	}
	var waits []string
	for _, figure := range waitFigures {
		if wait, has := calculated[figure]; has {
			waits = append(waits, fmt.Sprintf("%.0f", wait))
		}
	}
	return fmt.Sprintf("%s; %d %s with %d slots, %s, seed %d; calculated p99: %s ms",
		s.Title, s.Workers, workers, s.Slots, relays, c.waits.seed, strings.Join(waits, " and "))
}
