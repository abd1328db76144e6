// Package executor takes, runs and acknowledges one message at a time in each of its slots. Package worker and the Asynq
// Outbox pass it their messages, and operators see each executor as a worker.
//
// To follow a message through the source, start with take.go, which exchanges it for its delivery. run.go then runs the
// receiver, and ack.go records the outcome. run_cancel.go stops the runs that an operator has cancelled, and
// run_overrun.go deals with receivers that keep running after their context is cancelled. run_many.go and ack_many.go
// add the other deliveries of a waybill.OnMany call.
//
// slots.go shares the slots between receivers, using the rule in slots_share.go. slots_admit.go releases deliveries that
// don't get a slot, and slots_apart.go and slots_alone.go isolate those that may be crashing the process. batch.go
// combines the database writes of all slots, and stop.go shuts the executor down. Most of its tests are in package
// worker.
package executor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/outage"
	"github.com/waybill-go/waybill/internal/engine/quarantine"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/tracing"
	"github.com/waybill-go/waybill/internal/text/quiet"
	"github.com/waybill-go/waybill/store"
)

// Executor takes, runs and acknowledges deliveries.
type Executor struct {
	config   Config // with defaults
	store    store.Store
	driver   port.Driver
	registry *waybill.Registry
	created  time.Time
	id       string
	log      *slog.Logger

	slots       *slots
	unacked     chan struct{} // one element for each outcome that is not recorded yet
	unfired     chan struct{} // replaces unacked for failures with an event, so that these leave room for successes
	extending   chan struct{} // is full while the lease of a finished run is extended
	connections *connections  // nil if the store doesn't limit runs in transactions
	running     atomic.Int64  // receivers that have not returned
	isolation   isolation
	alone       alone
	quarantine  *quarantine.Guard // nil without the option
	cancels     *cancels
	instantRun  atomic.Pointer[time.Time] // the end of the last run that was shorter than batchWait
	taking      sync.Map                  // a channel for each delivery id, which is closed after its take
	held        sync.Map                  // claims of runs without a recorded outcome
	unable      sync.Map                  // receivers with deliveries that this worker cannot run
	deferred    sync.Map                  // keys whose queued rows are released
	tally       heartbeat.Tally
	reports     heartbeat.Reports
	peers       peers

	takes, takesAlone *takeBatcher
	records           *batcher[*record.Write, struct{}]
	events            record.Sender
	outages           *outage.Watcher
	failures          *slog.Logger // logs a warning once in a while
	pauses            *batcher[store.PauseRequest, struct{}]

	lifetime
}

// Job is a message for Execute.
type Job struct {
	Message waybill.Message
	Lane    string  // whose queue has brought it; only with Policy.OwnQueues
	Run     Handler // replaces the receiver's function, unless it is nil
}

// New doesn't connect.
func New(config Config) *Executor {
	config.Logger = cmp.Or(config.Logger, slog.Default())
	id := store.NewProcessID(config.ID)
	e := &Executor{
		config:   config,
		store:    config.Store,
		driver:   port.Of(config.Store),
		created:  time.Now(),
		registry: config.Store.Info().Registry,
		id:       id,
		log:      config.Logger.With("worker", id),
		lifetime: lifetime{started: make(chan struct{}), ended: make(chan struct{}), leaving: make(chan struct{})},
	}
	e.slots = &slots{shares: newShares(e.config, e.registry)}
	// Slots do not wait for commits. In an outage this limit holds them back.
	e.unacked = make(chan struct{}, max(4*config.Slots, 200))
	e.unfired = make(chan struct{}, cap(e.unacked))
	e.extending = make(chan struct{}, 1)
	e.isolation.waiting = map[int64]time.Time{}
	e.takes = newBatcher(e.takeBatch, e.databaseWorks)
	e.takesAlone = newBatcher(e.takeBatchAlone, e.databaseWorks)
	e.takes.complete = e.allGathered
	e.takes.pace = e.takePace
	e.failures = quiet.Logger(e.log) // every slot repeats its requests during an outage
	e.takes.failed = func(n int, err error) { e.failures.Warn("take failed, trying again", "messages", n, "error", err) }
	e.records = newBatcher(e.writeBatch, e.databaseWorks)
	e.records.pace = e.ackPace()
	e.cancels = newCancels(e.driver, e.log)
	e.outages = outage.NewWatcher(e.store, e.log)
	e.pauses = newBatcher(e.pauseBatch, e.databaseWorks)
	return e
}

// ID returns the id that rows show in claimed_by.
func (e *Executor) ID() string { return e.id }

// SlotsPerLane returns how many messages the consumer of one queue should fetch.
func (e *Executor) SlotsPerLane() int { return e.slots.perLane() }

// Watch returns the context in which the consumer of a lane can report its trouble.
func (e *Executor) Watch(ctx context.Context, lane string) context.Context {
	return e.reports.Watch(ctx, lane)
}

// UntilStopped is the consume function for a caller that reads no queue itself.
func UntilStopped(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Run accepts jobs until ctx ends or consume returns, and then stops as worker.Worker.Run describes.
func (e *Executor) Run(ctx context.Context, consume func(context.Context) error) error {
	ctx, stop := context.WithCancel(tracing.Detach(ctx))
	defer stop()
	if err := e.begin(ctx); err != nil {
		return err
	}
	defer close(e.ended)
	defer e.shareConnections()()
	defer e.outages.Start(ctx, e.config.Lanes)()
	defer e.startHeartbeat(ctx)()
	close(e.started)
	defer e.cancels.start(e.runs)()
	e.log.Info("worker started", "lanes", e.config.Lanes, "slots", e.config.Slots)
	done := make(chan error, 1)
	go func() {
		err := consume(ctx)
		stop() // a queue that cannot be consumed ends the worker
		e.awaitDeliveries()
		done <- err
	}()
	<-ctx.Done()
	if err := e.drain(done); err != nil {
		return fmt.Errorf("worker: %w", err)
	}
	e.log.Info("worker stopped")
	return nil
}

// Execute takes and runs a job, and returns when its slot is free. The channel is closed once the outcome is recorded,
// and is nil if nothing has run.
func (e *Executor) Execute(ctx context.Context, job Job) (recorded <-chan struct{}, err error) {
	message, from := job.Message, e.slots.lane(job.Lane)
	if err := e.awaitRun(ctx); err != nil {
		return nil, fmt.Errorf("delivery %d: %w", message.DeliveryID, err)
	}
	slot := e.acquire(ctx, from, oneSlot, slotWait)
	for slot == nil {
		err := e.release(message, 0) // another worker can have it
		if err == nil || ctx.Err() != nil || e.stopping.Err() != nil {
			return nil, err
		}
		// The message waits for the database, because its row would wait for its lease.
		slot = e.acquire(ctx, from, oneSlot, slotWait)
	}
	defer e.deliveries.Done()

	began := time.Now()
	taken, recorded, err := e.takeAndRun(ctx, e.takes, job, slot)
	if e.needsIsolation(taken) {
		taken, err = e.isolate(ctx, job, taken)
	}
	if err == nil && taken.Refusal != "" {
		e.refused(taken, time.Since(began))
	}
	return recorded, err
}

// takeAndRun runs the delivery of a message, unless the row refuses it. Then it frees the slot.
func (e *Executor) takeAndRun(
	ctx context.Context, takes *takeBatcher, job Job, slot *ticket,
) (taken waybill.Taken, recorded <-chan struct{}, err error) {
	defer e.slots.leave(slot)
	taken, err = e.take(takes, job.Message)
	if err == nil && taken.Refusal == "" && e.admit(slot, taken.Delivery) {
		expires := e.expiryOf(e.registry.Receiver(taken.Delivery.Receiver), taken.Delivery)
		leave, hasConnection := e.awaitConnection(taken.Delivery)
		if !hasConnection {
			e.releaseTaken(slot, taken.Delivery, 0)
			return taken, nil, nil
		}
		endTrial, delay := e.passQuarantine(taken.Delivery)
		if delay > 0 {
			leave()
			e.releaseTaken(slot, taken.Delivery, delay)
			return taken, nil, nil
		}
		if takes == e.takesAlone {
			e.logIsolatedRun(slot, taken.Delivery)
		}
		r := e.run(ctx, taken, result{expires: expires, leaveConnection: leave}, job.Run)
		endTrial(r.err == nil && !r.release)
		leave()
		e.recordRun(r.took)
		recorded = e.ack(r)
		if takes == e.takesAlone {
			e.awaitOutcome(recorded)
		}
	}
	return taken, recorded, err
}

// describe returns the worker's row in the process table.
func (e *Executor) describe() store.Process {
	running := int(e.running.Load())
	if e.left.Load() { // otherwise the row would stay, like that of a killed worker
		running = 0
	}
	reports := cmp.Or(e.reports.State(), &store.QueueState{})
	if e.quarantine != nil {
		reports.Trials = e.quarantine.Report()
	}
	reports.Isolated = e.isolation.report()
	reports.Cancels = e.driver.CanInterrupt()
	return store.Process{
		ID: e.id, Kind: "worker", Lanes: e.config.Lanes, Slots: max(e.config.Slots, running), Running: running,
		Queue: reports,
	}
}
