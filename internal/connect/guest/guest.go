// Package guest runs a worker inside a consumer that belongs to the program, such as its Asynq server or River client.
//
// The two have to stop together. A consumer waits for its handlers, and only the worker can end those, so stopping the
// consumer first would wait for the longest run. Stopping the worker first would drop what the consumer fetches meanwhile.
package guest

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// Worker is a worker whose consumer limits how many deliveries run at a time.
type Worker struct {
	Queues []string // of its lanes

	worker    *worker.Worker
	store     store.Store
	records   *registrar.Registrar
	isStarted atomic.Bool
	ended     chan struct{} // closed when the worker has stopped
}

// New doesn't connect. config.Slots has to be what the consumer allows for one queue.
func New(config worker.Config) (*Worker, error) {
	switch {
	case config.Store == nil:
		return nil, errors.New("worker.Config.Store is required")
	case config.Backend != nil:
		return nil, errors.New("worker.Config.Backend is set: leave it out, because your own consumer reads the queues")
	}
	info := config.Store.Info()
	if len(config.Lanes) == 0 {
		// Each program has the default lane. Without a receiver in it, this one could only delay the messages of others.
		lanes := info.Registry.Lanes()
		config.Lanes = slices.DeleteFunc(slices.Sorted(maps.Keys(lanes)), func(lane string) bool {
			return lanes[lane].InRelay || lanes[lane].External || len(info.Registry.Receivers(lane)) == 0
		})
	}
	if len(config.Lanes) == 0 {
		return nil, errors.Join(info.Registry.Err(), errors.New("no receiver needs a queue: declare your receivers first"))
	}
	config.Unlimited = true
	w, err := worker.New(config)
	if err != nil {
		return nil, err
	}
	g := &Worker{worker: w, store: config.Store, ended: make(chan struct{})}
	for _, lane := range config.Lanes {
		g.Queues = append(g.Queues, info.Queue(lane))
	}
	receivers := slices.DeleteFunc(info.Registry.Receivers(""), func(r *waybill.Receiver) bool { return !slices.Contains(config.Lanes, r.Lane) })
	g.records = registrar.New(config.Store, cmp.Or(config.Logger, slog.Default()), receivers)
	return g, nil
}

const releaseTimeout, abortTimeout = 5 * time.Second, 3 * time.Second

// Deliver gives a message back to the relay if the worker can't run it, as happens to the last ones at a stop. Its
// delivery would otherwise wait until the relay notices the loss.
func (g *Worker) Deliver(ctx context.Context, message waybill.Message) error {
	delivered := make(chan error, 1)
	go func() { delivered <- g.worker.Deliver(ctx, message) }()
	select {
	case err := <-delivered:
		if err == nil {
			return nil
		}
	case <-g.ended: // a receiver that ignores its context must not keep the consumer from stopping
	}
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, err := g.store.Release(releasing, store.ReleaseRequest{Claims: []waybill.Message{message}})
	return err
}

// Run runs the worker and the consumer until ctx ends or one of them returns, and then waits for both. If the worker has
// failed, it closes abort, and consume then only has a few seconds: a receiver may still be running, and the process has to
// exit before another one starts the same delivery.
func (g *Worker) Run(ctx context.Context, consume func(ctx context.Context, abort <-chan struct{}) error) error {
	if g.isStarted.Swap(true) {
		return errors.New("the worker can only run once: create a new one")
	}
	if err := g.check(ctx); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	abort, consumed := make(chan struct{}), make(chan error, 1)
	go func() {
		defer stop()
		consumed <- consume(ctx, abort)
	}()
	failure := g.worker.Run(ctx)
	close(g.ended)
	stop()
	if failure == nil || errors.As(failure, new(registrar.Refusal)) { // no receiver is running
		return errors.Join(<-consumed, failure)
	}
	close(abort)
	select {
	case err := <-consumed:
		return errors.Join(err, failure)
	case <-time.After(abortTimeout):
		return failure
	}
}

// check refuses the process as the worker would, but before the consumer has fetched any of the program's own jobs. If the
// database doesn't answer within seconds, those jobs may start, and the worker checks again later.
func (g *Worker) check(ctx context.Context) error {
	ctx, refuse, refusal := registrar.Refusable(ctx)
	g.records.Refuse = refuse
	g.records.Start(ctx)
	return refusal()
}
