// Package bridge runs relays and a worker in one process. Programs that want separate
// processes use packages relay and worker, which is all that Run does.
package bridge

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// Options are optional properties of Run.
type Options struct {
	Slots       int           // receivers that run at a time; defaults to 10
	Drain       time.Duration // how long they may go on after a stop; defaults to 25s
	Poll        time.Duration // longest time between two polls of the database; defaults to 1s
	Middleware  []worker.Middleware
	Logger      *slog.Logger
	RelayHooks  relay.Hooks
	WorkerHooks worker.Hooks

	PruneEvery     time.Duration // as in relay.Config
	PruneBatchSize int
}

// Run serves all declared lanes, except External ones, until ctx ends: one relay for each, and one worker for
// all of them. It may run in any number of processes. Use local.New for queue to work
// without a task queue. Run also logs the error that it returns, because programs often
// start it with go.
//
// Run logs the errors of Check once. While the store's role lacks a grant, Run waits for it.
func Run(ctx context.Context, st store.Store, queue backend.TaskBackend, opts ...Options) error {
	options := append(opts, Options{})[0]
	options.Logger = cmp.Or(options.Logger, slog.Default())
	parts, err := open(st, queue, options)
	if err == nil {
		needs(st, queue).AwaitGrants(ctx, options.Logger)
		running, ctx := errgroup.WithContext(ctx) // one failure ends all
		for _, run := range parts {
			running.Go(func() error { return run(ctx) })
		}
		err = running.Wait()
	}
	if err != nil {
		options.Logger.Error("bridge failed", "error", err)
	}
	return err
}

var errIncomplete = errors.New("bridge: Run needs a store and a queue: use local.New to work without a task queue")

// open returns what runs: the worker, the relays and a check of the queue.
func open(st store.Store, queue backend.TaskBackend, options Options) (parts []func(context.Context) error, err error) {
	if st == nil || queue == nil {
		return nil, errIncomplete
	}
	info := st.Info()
	lanes := info.Registry.Lanes()
	maps.DeleteFunc(lanes, func(_ string, options waybill.LaneOptions) bool { return options.External })
	names := slices.Sorted(maps.Keys(lanes))
	here := local.New()
	queues := byName{TaskBackend: queue, others: map[string]backend.TaskBackend{}}
	for _, lane := range names {
		if lanes[lane].InRelay {
			queues.others[info.Queue(lane)] = here
		}
	}
	w, err := worker.New(worker.Config{
		Store: st, Backend: queues, Lanes: names, Slots: options.Slots, Drain: options.Drain,
		Middleware: options.Middleware, Logger: options.Logger, Hooks: options.WorkerHooks,
	})
	if err != nil {
		return nil, err
	}
	parts = append(parts, w.Run)
	for _, lane := range names {
		r, err := relay.New(relay.Config{
			Store: st, Backend: queues.of(info.Queue(lane)), Lane: lane, Logger: options.Logger, Hooks: options.RelayHooks,
			Poll: options.Poll, PruneEvery: options.PruneEvery, PruneBatchSize: options.PruneBatchSize,
		})
		if err != nil {
			return nil, err
		}
		parts = append(parts, r.Run)
	}
	parts = append(parts, func(ctx context.Context) error {
		needs(st, queue).WarnOfQueues(ctx, options.Logger)
		return nil
	})
	return parts, nil
}

// byName is the task queue, except for the queues of lanes that run in this process.
type byName struct {
	backend.TaskBackend
	others map[string]backend.TaskBackend
}

func (b byName) of(queue string) backend.TaskBackend {
	if other, ok := b.others[queue]; ok {
		return other
	}
	return b.TaskBackend
}

// Consume is all that the worker calls.
func (b byName) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return b.of(queue).Consume(ctx, queue, slots, handle)
}
