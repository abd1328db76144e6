package cli

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/admin"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// process is what the commands run, relay and worker have in common.
type process struct {
	slots int
	drain time.Duration
	poll  time.Duration // of its relays
	addr  string        // of the admin endpoint, which serves health and metrics
	pprof bool
	ui    uiFlags

	quarantine bool

	relays []string // the lanes with a relay in this process
	here   []string // the lanes with receivers that run in this process
	queued []string // those of both that have a queue

	stock *launch.Stock // nil unless the receivers come from the records

	store       store.Store
	queue       backend.TaskBackend // nil if no lane has one
	log         *slog.Logger
	inboxes     []bridge.Inbox
	outboxes    []bridge.Outbox
	relayHooks  relay.Hooks
	workerHooks worker.Hooks
}

func (p *process) addFlags(flags *pflag.FlagSet) {
	flags.IntVar(&p.slots, "slots", 10, "how many deliveries to run concurrently")
	flags.DurationVar(&p.drain, "drain", 25*time.Second, "how long to wait for running receivers at shutdown")
	flags.BoolVar(&p.quarantine, "quarantine", false, "pause a receiver that keeps crashing its workers")
	flags.StringVar(&p.addr, "admin", "", "serve /livez, /readyz and /metrics at `host:port`; don't expose it publicly")
	flags.BoolVar(&p.pprof, "pprof", false, "also serve /debug/pprof")
	fromEnv(flags, "slots", "drain", "quarantine", "admin", "pprof")
}

// addPollFlag is for the commands with relays.
func (p *process) addPollFlag(flags *pflag.FlagSet) {
	flags.DurationVar(&p.poll, "poll", time.Second, "maximum time between database polls")
	fromEnv(flags, "poll")
}

func (p *process) check() error {
	switch {
	case p.slots < 1:
		return usagef("--slots %d: use 1 or more", p.slots)
	case p.drain <= 0:
		return usagef("--drain %s: use a time above 0", p.drain)
	case p.pprof && p.addr == "":
		return usagef("--pprof needs --admin, as in --admin 127.0.0.1:9090")
	case p.addr != "":
		return checkAddress(p.addr)
	}
	return nil
}

func checkAddress(addr string) error {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return usagef("--admin %q: use host:port, as in 127.0.0.1:9090", addr)
	}
	return nil
}

// lanes returns the sorted names of the declared lanes that serves selects. External lanes
// have their own relays and workers.
func (a *app) lanes(serves runsLane) (names []string) {
	declared := a.registry.Lanes()
	for _, lane := range slices.Sorted(maps.Keys(declared)) {
		if !declared[lane].External && serves(lane, declared[lane]) {
			names = append(names, lane)
		}
	}
	return names
}

// deliver opens the queue and the store, and serves the admin endpoint and the dashboard while
// run delivers.
func (a *app) deliver(cmd *cobra.Command, p *process, run func(ctx context.Context) error) (err error) {
	p.log = a.log
	if len(p.queued) > 0 || p.stock != nil || a.queues.isLocal(a.backend) {
		if p.queue, err = a.openQueue(cmd); err != nil {
			return err
		}
	}
	if p.store, err = a.openStore(cmd, a.conns(len(p.relays), p.slots, p.here), mustWrite); err != nil {
		return err
	}
	if p.stock != nil {
		p.stock.Store, p.stock.Logger = p.store, p.log
		if p.relays, err = p.stock.Load(cmd.Context()); err != nil {
			return err
		}
	} else if a.options.Connect != nil {
		if p.inboxes, p.outboxes, err = a.options.Connect(p.store); err != nil {
			return err
		}
	}
	switch err := p.plan().Check(cmd.Context()); {
	case cmd.Context().Err() != nil:
		return cmd.Context().Err()
	case ready.IsBusy(err):
		p.log.Warn("the process starts, but is not ready", "error", err)
	case err != nil:
		return err
	}
	a.warnOfEmptyLanes()
	if p.addr != "" {
		stop, err := p.serveAdmin()
		if err != nil {
			return err
		}
		a.onExit(stop)
	}
	if p.ui.listen != "" {
		if err := a.serveUI(cmd, p.ui); err != nil {
			return err
		}
	}
	if len(p.here) > 0 {
		defer context.AfterFunc(cmd.Context(), func() {
			p.log.Info("stopping: waiting for running receivers, a second signal ends them at once",
				"drain", p.drain.String())
		})()
	}
	return run(cmd.Context())
}

// plan returns what the process does for each lane. deliver checks it before anything runs.
func (p *process) plan() launch.Process {
	plan := launch.Process{
		Store: p.store, Logger: p.log, Queue: p.queue, Checked: true,
		Relayed: p.relays, Worked: p.here, Queued: p.queued,
	}
	if p.stock != nil {
		plan.Relayed = p.stock.Relayed()
		plan.Queued = plan.Relayed
	}
	return plan
}

func (p *process) checkReady(ctx context.Context) error {
	err := p.plan().Check(ctx)
	for _, outbox := range p.outboxes {
		if err == nil {
			err = outbox.Check(ctx)
		}
	}
	return err
}

// serveAdmin starts the admin endpoint, and sets the hooks that update the metrics.
func (p *process) serveAdmin() (stop func(), err error) {
	// Workers would report the same backlog as relays.
	collector := metrics.New(metrics.Config{Store: p.store, Queue: p.queue, Backlog: len(p.relays) > 0 || p.stock != nil, Logger: p.log})
	var loops admin.Loops
	p.relayHooks, p.workerHooks = collector.RelayHooks(p.relays...), collector.WorkerHooks()
	count := p.relayHooks.Polled
	p.relayHooks.Polled = func(lane string, claimed int, took time.Duration, err error) {
		loops.Polled(lane)
		count(lane, claimed, took, err)
	}
	_, stop, err = admin.Start(admin.Config{
		Addr: p.addr, Pprof: p.pprof, Metrics: collector, Logger: p.log,
		Live:  func() error { return loops.Live(p.poll, p.plan().Relayed...) },
		Ready: p.checkReady,
	})
	return stop, err
}

// worker returns the worker of the process.
func (p *process) worker(queue backend.TaskBackend, id string) (*worker.Worker, error) {
	return worker.New(worker.Config{
		Store: p.store, Backend: queue, Lanes: p.here, Slots: p.slots, Drain: p.drain,
		ID: id, Logger: p.log, Hooks: p.workerHooks, Quarantine: p.quarantine,
	})
}
