package asynq

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ready"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/internal/testhook"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// Outbox makes enqueueing a task part of a database transaction. A task is owed until the
// team's own handler has returned nil, even if Redis loses everything.
//
//	outbox, err := waybillasynq.NewOutbox(store, redis, config)
//	go outbox.Run(ctx)
//	server := asynq.NewServer(redis, config)
//	server.Start(outbox.Handler(mux)) // instead of server.Start(mux)
//
//	outbox.Enqueue(ctx, tx, task, opts...) // instead of client.Enqueue(task, opts...)
//
// Programs that only enqueue need neither Run nor Handler. Deploy the servers with Handler
// first, because a server without it would run the tasks twice.
//
// The files follow a task: outbox_record.go writes it in the transaction, outbox_send.go sends it
// to Redis, outbox_owner.go recognizes it, outbox_handle.go takes its row, and outbox_call.go runs it.
type Outbox struct {
	store   store.Store
	redis   *Backend
	keys    *keyCheck
	server  asynq.Config
	worker  *worker.Worker
	lanes   map[string]string // by queue
	log     *slog.Logger
	wrapped chan struct{} // closed when Handler is called
	wrap    sync.Once
	running sync.Map // has each *asynq.Task that Handler runs
	pending pendingOutcomes

	mu    sync.Mutex
	began bool        // Run was called
	ended atomic.Bool // by Run or Close
}

// OutboxOptions are optional properties of an Outbox.
type OutboxOptions struct {
	// Logger gets the lines of the Outbox. Defaults to slog.Default. The server keeps Config.Logger.
	Logger *slog.Logger
	// Lease is how long the running tasks of a killed server wait until they run again. It is
	// extended during a run, so a longer outage of the database cancels the run. Defaults to 5m.
	Lease time.Duration
	// Flows must be the same in all programs, also in those that only enqueue. Defaults to none.
	Flows *Flows
}

// NewOutbox declares a lane for each of the server's queues in the store's registry. Pass it
// the Config of the server. Programs that only enqueue need only Config.Queues. It does not
// connect. It opens or borrows a Redis client like New.
func NewOutbox(st store.Store, redis asynq.RedisConnOpt, server asynq.Config, opts ...OutboxOptions) (*Outbox, error) {
	if st == nil {
		return nil, errors.New("asynq: NewOutbox needs a store")
	}
	options := append(opts, OutboxOptions{})[0]
	lanes, err := declareQueues(st.Info().Registry, server.Queues, options)
	if err != nil {
		return nil, err
	}
	connection, err := New(redis, Options{Logger: options.Logger})
	if err != nil {
		return nil, err
	}
	if server.Concurrency <= 0 {
		server.Concurrency = runtime.NumCPU() // as in Asynq
	}
	if server.RetryDelayFunc == nil {
		server.RetryDelayFunc = asynq.DefaultRetryDelayFunc
	}
	if server.IsFailure == nil {
		server.IsFailure = func(error) bool { return true }
	}
	server.ShutdownTimeout = max(cmp.Or(server.ShutdownTimeout, 8*time.Second), time.Millisecond)
	o := &Outbox{store: st, redis: connection, server: server, lanes: lanes, log: connection.log, wrapped: make(chan struct{})}
	if testhook.Of(st) == nil { // package waybilltest needs no Redis
		o.keys = &keyCheck{redis: connection, patience: keyPatience}
	}
	o.worker, err = worker.New(worker.Config{
		Store: st, Lanes: slices.Sorted(maps.Values(o.lanes)), Slots: server.Concurrency, Unlimited: true, Logger: o.log,
		// Runs that are cancelled earlier than Asynq gives them up are released at once.
		Drain: server.ShutdownTimeout - min(time.Second, server.ShutdownTimeout/4),
	})
	if err != nil {
		connection.Close()
		return nil, fmt.Errorf("asynq: %w", err)
	}
	return o, nil
}

// NewOutboxFromRedisClient is NewOutbox with the program's client: see NewFromRedisClient.
func NewOutboxFromRedisClient(
	st store.Store, client redis.UniversalClient, server asynq.Config, opts ...OutboxOptions,
) (*Outbox, error) {
	return NewOutbox(st, borrowed{client}, server, opts...)
}

// forever makes the task's own options the only limits.
const forever = 100 * 365 * 24 * time.Hour

// declareQueues declares the lane and the receiver of each queue, unless another Outbox has done
// it. It returns the lanes by queue.
func declareQueues(reg *waybill.Registry, priorities map[string]int, options OutboxOptions) (map[string]string, error) {
	lease := options.Lease
	if lease != 0 && lease < time.Second {
		return nil, fmt.Errorf("asynq: a Lease of %s is too short: use at least 1s", lease)
	}
	queues := slices.DeleteFunc(slices.Sorted(maps.Keys(priorities)), func(queue string) bool { return strings.TrimSpace(queue) == "" })
	if !slices.ContainsFunc(queues, func(queue string) bool { return priorities[queue] > 0 }) {
		queues = append(queues, "default") // as in Asynq
	}
	flows := *cmp.Or(options.Flows, &Flows{})
	if err := checkFlows(reg, queues, flows); err != nil {
		return nil, err
	}
	lanes := map[string]string{}
	for _, queue := range queues {
		lane, name := laneOf(queue), nameOf(queue)
		lanes[queue] = lane
		switch declared := reg.Receiver(name); {
		case declared == nil:
			var flow *waybill.Flow
			if own, ok := flows[queue]; ok {
				flow = &own
			}
			reg.AddLane(lane, waybill.LaneOptions{Queue: queue, External: true})
			reg.Add(waybill.Receiver{
				Key: name, Event: name, Targets: targetOf, Run: runCall,
				// The default lets handlers survive a switchover of the database.
				Options: waybill.Options{Lane: lane, Lease: cmp.Or(lease, 5*time.Minute), Timeout: forever, GiveUpAfter: forever, Flow: flow},
			})
		case lease != 0 && lease != declared.Lease:
			return nil, fmt.Errorf("asynq: another Outbox of this store has a Lease of %s for queue %q: give both the same", declared.Lease, queue)
		}
	}
	return lanes, nil
}

// nameOf returns the name of the event and of the receiver for the tasks of a queue. Receivers of
// "*" do not get events whose names begin with "waybill.".
func nameOf(queue string) string { return "waybill.asynq." + queue }

var notInLane = regexp.MustCompile(`[^a-z0-9]+`)

// laneOf returns the name of a queue's lane. Lanes allow fewer characters than queues.
func laneOf(queue string) string {
	name := strings.Trim(notInLane.ReplaceAllString(queue, "-"), "-")
	if name == queue && len(name) < 80 {
		return "asynq-" + name
	}
	digest := sha256.Sum256([]byte(queue))
	return strings.Trim("asynq-"+name[:min(len(name), 80)], "-") + "-" + hex.EncodeToString(digest[:4])
}

// Run moves recorded tasks to Redis and records how they ended. It may run in any number of
// processes. When ctx ends, it waits for the tasks that Handler has begun, and cancels them
// shortly before the server's ShutdownTimeout. An Outbox runs once. Run also logs the error that
// it returns, because programs often start it with go.
func (o *Outbox) Run(ctx context.Context) error {
	err := o.run(ctx)
	if err != nil {
		o.log.Error("outbox failed", "error", err)
	}
	return err
}

// Close closes the connections to Redis, unless the client is borrowed. The store stays open. Run does
// the same when it returns, so only an Outbox that does not run needs Close. During Run it is an error.
func (o *Outbox) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.began && !o.ended.Load() {
		return errors.New("asynq: close the Outbox during Run: end its context, and Run closes the Outbox")
	}
	return o.endLocked()
}

func (o *Outbox) begin() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.began || o.ended.Load() {
		return errors.New("asynq: Run or Close was called before: make a new Outbox")
	}
	o.began = true
	return nil
}

func (o *Outbox) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.endLocked()
}

func (o *Outbox) endLocked() error {
	if o.ended.Swap(true) {
		return nil
	}
	return o.redis.Close()
}

func (o *Outbox) run(ctx context.Context) error {
	if err := o.begin(); err != nil {
		return err
	}
	others := &servers{store: o.store, redis: o.redis, known: map[string]bool{}}
	defer others.requests.Wait()
	defer o.end()
	queue := sender{o.redis, o.store, others}
	parts := []interface{ Run(context.Context) error }{o.worker}
	needs := ready.Process{Store: o.store, Role: ready.Relay | ready.Worker, Queue: o.redis, Lanes: map[string]ready.Role{}}
	for _, lane := range o.lanes {
		needs.Lanes[lane] = ready.Relay // the application's server fetches the tasks
		r, err := relay.New(relay.Config{Store: o.store, Backend: queue, Lane: lane, Logger: o.log})
		if err != nil {
			return fmt.Errorf("asynq: %w", err)
		}
		parts = append(parts, r)
	}
	if err := o.checkTables(ctx); err != nil {
		return err
	}
	if !o.awaitHandler(ctx) {
		return nil
	}
	needs.AwaitGrants(ctx, o.log)
	group, ctx := errgroup.WithContext(taskrows.WithOwnPayloads(ctx, o.worker.ID()))
	group.Go(func() error {
		needs.WarnOfQueues(ctx, o.log)
		return nil
	})
	for _, part := range parts {
		group.Go(func() error { return part.Run(ctx) })
	}
	return group.Wait()
}

// handlerWait is how long a program may take between Run and Handler.
const handlerWait = 10 * time.Second

// awaitHandler returns false if ctx ends first. A server without the handler would run tasks
// without a record, so none may be sent to it.
func (o *Outbox) awaitHandler(ctx context.Context) bool {
	late := time.AfterFunc(handlerWait, func() {
		o.log.Error("no task is sent, because Outbox.Handler was not called: pass outbox.Handler(mux) to the Asynq server")
	})
	defer late.Stop()
	select {
	case <-o.wrapped:
		return true
	case <-ctx.Done():
		return false
	}
}
