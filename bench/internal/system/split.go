package system

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	waybillriver "github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// Split is a service whose API only fires events, while other processes deliver them. These all live in the benchmark's
// process, so that one profile covers them. Each has its own store, pool and queue connection, or they would wake each other.
type Split struct {
	name  string
	queue queueURL                                         // of the stock relays; nil if work has its own relays
	work  func(context.Context, *Env, worker.Config) error // the process with the receivers
}

// These differ in the process that has the receivers.
var (
	SplitLocal  = Split{"waybill-split-local", nil, runBridge}
	SplitAsynq  = Split{"waybill-split-asynq", onAsynq, runWorker}
	AsynqServer = Split{"waybill-asynq-server", onAsynq, runAsynqServer}
	RiverClient = Split{"waybill-river-client", onRiver, runRiverClient}
)

// System has an API that doesn't declare the receivers, as the manual recommends.
func (s Split) System() System {
	return System{Name: s.name, Open: func(ctx context.Context, e *Env) (Instance, error) { return s.open(ctx, e, false) }}
}

// Declared has an API that declares the receivers too.
func (s Split) Declared() System {
	return System{Name: s.name + "-declared", Open: func(ctx context.Context, e *Env) (Instance, error) { return s.open(ctx, e, true) }}
}

func (s Split) open(ctx context.Context, e *Env, declared bool) (Instance, error) {
	working, workerStore, err := e.newProcess(ctx, e.registry(true))
	if err != nil {
		return Instance{}, err
	}
	_, relayStore, err := e.newProcess(ctx, waybill.NewRegistry("shop"))
	if err != nil {
		return Instance{}, err
	}
	stock := &launch.Stock{Store: relayStore, Logger: log}
	if err := record(ctx, workerStore, stock); err != nil {
		return Instance{}, err
	}
	serve := func(ctx context.Context) error {
		return s.work(ctx, working, worker.Config{Store: workerStore, Slots: e.Slots, Logger: log})
	}
	if s.queue != nil {
		url, err := s.queue(ctx, e, workerStore)
		if err != nil {
			return Instance{}, err
		}
		serve = Together(serve, func(ctx context.Context) error {
			return withQueue(ctx, url, func(queue backend.TaskBackend) error {
				return stock.Run(ctx, launch.Process{Store: relayStore, Queue: queue, Logger: log}, relay.Config{})
			})
		})
	}
	api, err := e.OpenStore(ctx, e.registry(declared))
	return e.firing(api, serve), err
}

// newProcess returns a copy of e with a pool of its own, and a store on that.
func (e *Env) newProcess(ctx context.Context, reg *waybill.Registry) (_ *Env, _ store.Store, err error) {
	p := *e
	p.Cleanup = scratch.Cleanup{}
	e.OnEnd(func(context.Context) error { return p.End() })
	if e.Pool != nil { // on MySQL, each store opens its own
		if p.Pool, err = pgxpool.NewWithConfig(ctx, e.Pool.Config()); err != nil {
			return nil, nil, err
		}
		p.OnEnd(func(context.Context) error { p.Pool.Close(); return nil })
	}
	st, err := p.OpenStore(ctx, reg)
	return &p, st, err
}

// record runs a worker until the stock relays have loaded its receivers, so that the service is one that has been
// deployed before.
func record(ctx context.Context, st store.Store, stock *launch.Stock) error {
	w, err := worker.New(worker.Config{Store: st, Backend: local.New(), Logger: log})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return Together(w.Run, func(ctx context.Context) error {
		defer stop()
		for ; ; time.Sleep(20 * time.Millisecond) {
			if _, err := stock.Load(ctx); err == nil || ctx.Err() != nil {
				return errors.Join(err, context.Cause(ctx))
			}
		}
	})(ctx)
}

func runBridge(ctx context.Context, _ *Env, c worker.Config) error {
	return bridge.Run(ctx, c.Store, local.New(), bridge.Options{Slots: c.Slots, Logger: log})
}

func runWorker(ctx context.Context, e *Env, c worker.Config) error {
	return withQueue(ctx, e.Redis, func(queue backend.TaskBackend) error {
		c.Backend = queue
		w, err := worker.New(c)
		if err != nil {
			return err
		}
		return w.Run(ctx)
	})
}

func runAsynqServer(ctx context.Context, e *Env, c worker.Config) error {
	e.TaskCheck = 0 // RunServer has its own default for the lanes
	app, err := newAsynqApp(e)
	if err != nil {
		return err
	}
	return waybillasynq.RunServer(ctx, app.redis, app.config, app, c)
}

func runRiverClient(ctx context.Context, e *Env, c worker.Config) error {
	e.Untuned = true // NewClient chooses the cooldown of the lanes
	_, run, err := waybillriver.NewClient(riverpgxv5.New(e.Pool), e.riverConfig(), c)
	if err != nil {
		return err
	}
	return run(ctx)
}
