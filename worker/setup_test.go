package worker_test

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("connection refused")

// testBundle is a store, a queue and a worker, and what the worker reported.
type testBundle struct {
	*testing.T
	store  *memstore.Store
	queue  *queue
	log    *logtest.Log
	config worker.Config
	*worker.Worker
	cancel context.CancelFunc
	done   chan error

	mu                  sync.Mutex
	taken, lost         int
	refused             []waybill.Taken
	ran, extended, acks []error // the receiver's error, the extension's, and the recorded one
}

// setup declares receivers of all events. The worker does not run yet.
func setup(t *testing.T, receivers ...waybill.Receiver) *testBundle {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		receiver.Event = "*"
		reg.Add(receiver)
	}
	return setupWith(t, reg)
}

func setupWith(t *testing.T, reg *waybill.Registry) *testBundle {
	t.Helper()
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	logger, log := logtest.New()
	b := &testBundle{T: t, store: memstore.New(t, reg), queue: newQueue(), log: log}
	b.config = worker.Config{Store: b.store, Backend: b.queue, Logger: logger, Hooks: worker.Hooks{
		Taken:    func(*waybill.Delivery, time.Duration) { b.count(&b.taken) },
		Refused:  func(refused waybill.Taken, _ time.Duration) { appendTo(b, &b.refused, refused) },
		Ran:      func(_ *waybill.Delivery, _ time.Duration, err error) { appendTo(b, &b.ran, err) },
		Extended: func(_ *waybill.Delivery, err error) { appendTo(b, &b.extended, err) },
		Acked:    func(_ *waybill.Delivery, ack store.Ack) { appendTo(b, &b.acks, errors.New(ack.Error)) },
		Lost:     func(*waybill.Delivery) { b.count(&b.lost) },
	}}
	return b
}

func (b *testBundle) count(n *int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*n++
}

func appendTo[T any](b *testBundle, list *[]T, value T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*list = append(*list, value)
}

// start runs the worker until stop is called.
func (b *testBundle) start() {
	b.Helper()
	w, err := worker.New(b.config)
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	b.Worker, b.cancel, b.done = w, cancel, make(chan error, 1)
	b.Cleanup(cancel)
	go func() { b.done <- w.Run(ctx) }()
}

// stop ends the worker. The test fails if Run returns an error.
func (b *testBundle) stop() {
	b.Helper()
	b.cancel()
	if err := <-b.done; err != nil {
		b.Errorf("Run returned %v", err)
	}
	b.wantIDs()
}

// withoutRun are lines about messages and rows that got no run, so their events are unknown.
var withoutRun = regexp.MustCompile(
	`message refused|not declared|paused or row is locked|earlier take was lost|row not released|database refuses a delivery|until it can run alone`)

// wantIDs fails the test if a line about a run lacks the ids of its event.
func (b *testBundle) wantIDs() {
	b.Helper()
	for _, line := range b.log.Lines(" delivery_id=") {
		if !withoutRun.MatchString(line) && (!strings.Contains(line, " event_id=") || !strings.Contains(line, " correlation_id=")) {
			b.Errorf("the line lacks ids of its event: %s", line)
		}
	}
}

// runAll runs a relay and some workers until the returned function is called.
func (b *testBundle) runAll(workers int) (stop func()) {
	b.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	run := func(part interface{ Run(context.Context) error }, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
		all.Go(func() {
			if err := part.Run(ctx); err != nil {
				b.Error(err)
			}
		})
	}
	for range workers {
		w, err := worker.New(b.config)
		run(w, err)
	}
	r, err := relay.New(relay.Config{Store: b.store, Backend: b.queue, Logger: b.config.Logger})
	run(r, err)
	return func() {
		cancel()
		all.Wait()
	}
}

// fire fires n events.
func (b *testBundle) fire(n int) {
	b.Helper()
	events := make([]any, n)
	for i := range events {
		events[i] = waybill.Event{Name: "parcel.sent", Payload: []byte(`{"n":1}`)}
	}
	if _, err := b.store.FireAll(context.Background(), events...); err != nil {
		b.Fatal(err)
	}
}

// claim fires n events and claims their deliveries for a relay.
func (b *testBundle) claim(n int) []waybill.Message {
	b.Helper()
	b.fire(n)
	return b.claimDue(store.ClaimRequest{})
}

// claimDue claims due deliveries, or expired ones.
func (b *testBundle) claimDue(request store.ClaimRequest) []waybill.Message {
	b.Helper()
	for _, receiver := range b.store.Info().Registry.Receivers("") {
		request.Receivers = append(request.Receivers, receiver.Key)
	}
	request.Relay, request.Limit, request.Lease = "relay", 10_000, 5*time.Minute
	rows, err := b.store.Claim(context.Background(), request)
	if err != nil {
		b.Fatal(err)
	}
	messages := make([]waybill.Message, len(rows))
	for i, row := range rows {
		messages[i] = row.Message
	}
	return messages
}

// reclaim claims all rows again, as if their leases had expired.
func (b *testBundle) reclaim() []waybill.Message {
	b.Helper()
	b.store.SetClock(24 * time.Hour)
	defer b.store.SetClock(0)
	return b.claimDue(store.ClaimRequest{Expired: true})
}

// lock locks a row for a while, in a transaction that is then rolled back.
func (b *testBundle) lock(claim waybill.Message, length time.Duration) {
	_ = b.store.Transaction(context.Background(), "", func(ctx context.Context, _ any, in store.Store) error {
		if held, err := in.Extend(ctx, claim, 2*time.Hour); !held || err != nil {
			b.Errorf("the row is not locked: %t, %v", held, err)
		}
		time.Sleep(length)
		return errors.New("rolled back")
	})
}

// enqueue fires n events and puts their deliveries into the queue.
func (b *testBundle) enqueue(n int) []waybill.Message {
	b.Helper()
	messages := b.claim(n)
	b.queue.Enqueue(context.Background(), "", messages)
	return messages
}

// deliver calls Deliver for all messages at once and returns the answers.
func (b *testBundle) deliver(ctx context.Context, messages ...waybill.Message) []error {
	answers := make([]error, len(messages))
	var all sync.WaitGroup
	for i, message := range messages {
		all.Go(func() { answers[i] = b.Deliver(ctx, message) })
	}
	all.Wait()
	return answers
}

// row returns the row of an owed delivery.
func (b *testBundle) row(id int64) memstore.Row {
	b.Helper()
	for _, row := range b.store.Rows() {
		if row.ID == id {
			return row
		}
	}
	b.Fatalf("delivery %d is not owed", id)
	return memstore.Row{}
}

// wantDelivery compares a delivery with a status and a number of attempts, and returns it.
func (b *testBundle) wantDelivery(id int64, status waybill.Status, attempts int) store.Delivery {
	b.Helper()
	found, err := b.store.Deliveries(context.Background(), store.Filter{IDs: []int64{id}})
	if err != nil || len(found) != 1 {
		b.Fatalf("deliveries with id %d: %+v, %v", id, found, err)
	}
	if d := found[0]; d.Status != status || d.Attempts != attempts {
		b.Errorf("delivery %d is %s after %d attempts, want %s after %d: %+v", id, d.Status, d.Attempts, status, attempts, d)
	}
	return found[0]
}

// wantReleased fails the test unless the row is pending as if it had never run.
func (b *testBundle) wantReleased(id int64, delay time.Duration) {
	b.Helper()
	row := b.row(id)
	if row.Status != "pending" || !row.TakenAt.IsZero() || row.Starts != 0 || row.Attempts != 0 {
		b.Errorf("row %+v, want it released without an attempt", row)
	}
	if left := time.Until(row.AvailableAt); (delay > 0 && (left <= 0 || left > delay)) || (delay == 0 && left > 0) {
		b.Errorf("the released row can be claimed in %s, want %s", left, delay)
	}
}

func (b *testBundle) wantSucceeded(n int) {
	b.Helper()
	found, err := b.store.Deliveries(context.Background(), store.Filter{Status: waybill.Succeeded, Limit: 100_000})
	if err != nil || len(found) != n {
		b.Errorf("%d deliveries succeeded, %v; want %d", len(found), err, n)
	}
}

// fail makes calls of a store's method return the error of the function.
func (b *testBundle) fail(method string, hook func(ctx context.Context) error) {
	b.store.Before(func(ctx context.Context, called string, _ any) error {
		if called == method {
			return hook(ctx)
		}
		return nil
	})
}

func refuse(context.Context) error { return errDown }

// hang is a database that accepts a call and never answers. The store limits the call.
func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// queue is a task queue in memory. Each Consume has a goroutine for each slot.
type queue struct {
	messages chan waybill.Message
	failure  chan error // ends Consume

	mu       sync.Mutex
	consumed map[string]int // slots, by the queue's name
}

func newQueue() *queue {
	return &queue{messages: make(chan waybill.Message, 10_000), failure: make(chan error, 1), consumed: map[string]int{}}
}

func (q *queue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		q.messages <- message
	}
	return nil
}

func (q *queue) Consume(ctx context.Context, name string, slots int, handle backend.Handler) error {
	q.mu.Lock()
	q.consumed[name] = slots
	q.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var consumers sync.WaitGroup
	for range slots {
		consumers.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-ctx.Done():
				case message := <-q.messages:
					handle(ctx, message)
				}
			}
		})
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-q.failure:
	}
	cancel()
	consumers.Wait()
	return err
}

// receiver returns a receiver with the key that runs the function.
func receiver(key string, run func(ctx context.Context, d *waybill.Delivery) error, options ...waybill.Options) waybill.Receiver {
	return waybill.Receiver{Key: key, Run: run, Options: append(options, waybill.Options{})[0]}
}

func succeed(context.Context, *waybill.Delivery) error { return nil }
