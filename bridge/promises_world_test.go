package bridge_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/test/gated"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// world plays a scenario with real relays and workers, and records what happens.
type world struct {
	t     *testing.T
	began time.Time
	store store.Store
	queue *sharedQueue
	stops []func()         // of each process
	stock *stores.Database // nil unless the relays are stock ones

	mu           sync.Mutex // guards the destinations, and the calls of the record
	destinations map[party]destination
	record
}

// behavior is how a destination answers.
type behavior struct {
	lasts time.Duration
	err   error
}

// forever is the length of a run that hangs until its destination gets another behavior.
const forever = time.Hour

type destination struct {
	behavior
	replaced chan struct{}
}

// job is the payload of every event.
type job struct {
	Key    string
	Number int // the index in record.deliveries
}

var operator = ops.Action{By: "test"}

// play has three parts: the steps, a calm time with healthy destinations, and a time without limits.
func play(t *testing.T, s *scenario) *record {
	w := &world{t: t, began: time.Now(), queue: newSharedQueue(), destinations: map[party]destination{}}
	w.scenario = s
	if s.stockRelays {
		w.stock = stores.Postgres(t, stores.Options{Shared: true})
		w.store = w.stock.Open(w.registry())
	} else {
		w.store = sqlitetest.Memory(t, w.registry())
	}
	for range s.processes {
		w.stops = append(w.stops, w.start())
	}
	defer func() {
		for _, stop := range w.stops {
			stop()
		}
	}()
	for _, step := range s.steps {
		time.Sleep(step.at - w.now())
		step.do(w)
	}
	time.Sleep(healthyWait)

	for p := range w.destinations {
		w.behave(p, behavior{})
	}
	time.Sleep(time.Second) // for the outcomes of the last failed runs
	w.retry(party{})
	time.Sleep(deferTime + 5*time.Second)

	w.liftLimits()
	for deadline := w.now() + time.Minute; w.now() < deadline && !w.finished(); {
		time.Sleep(time.Second)
	}
	return &w.record
}

func (w *world) now() time.Duration { return time.Since(w.began) }

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("at %s: %v", w.now(), err)
	}
}

// registry gives each receiver an event with its own name.
func (w *world) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	keyOf := func(e *waybill.Event) (string, error) {
		var j job
		err := json.Unmarshal(e.Payload, &j)
		return j.Key, err
	}
	declared := func(l limit) waybill.Limit {
		return waybill.Limit{Concurrency: l.concurrency, Rate: l.rate, Burst: l.burst}
	}
	for _, r := range w.receivers {
		added := waybill.Receiver{Key: r.name, Event: r.name, Run: w.receive, Options: waybill.Options{Lane: r.lane}}
		if r.keys == flowKeys || r.ordered || r.limit != (limit{}) || r.perKey != (limit{}) {
			added.Flow = &waybill.Flow{Ordered: r.ordered, Latest: r.latest, Limit: declared(r.limit), PerKey: declared(r.perKey)}
		}
		if r.shares {
			added.Flow.SharedRate = "crm"
		}
		switch r.keys {
		case flowKeys:
			added.Flow.Key = func(_ *waybill.Registry, e *waybill.Event) (string, error) { return keyOf(e) }
		case targets:
			added.Targets = func(_ context.Context, e *waybill.Event) ([]waybill.Target, error) {
				key, err := keyOf(e)
				return []waybill.Target{{Name: key}}, err
			}
		}
		reg.Add(added)
	}
	w.must(reg.Err())
	return reg
}

// receive is every receiver.
func (w *world) receive(ctx context.Context, d *waybill.Delivery) error {
	var j job
	if err := json.Unmarshal(d.Event.Payload, &j); err != nil {
		return err
	}
	w.mu.Lock()
	c := &seenCall{delivery: w.deliveries[j.Number], start: w.now()}
	w.calls = append(w.calls, c)
	to := w.destinations[c.party]
	w.mu.Unlock()

	var recovered chan struct{}
	if to.lasts == forever {
		recovered = to.replaced
	}
	err := to.err
	select {
	case <-time.After(to.lasts):
	case <-recovered:
	case <-ctx.Done():
		err = ctx.Err()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	c.end, c.err = w.now(), err
	c.succeeded = c.succeeded || err == nil
	return err
}

func (w *world) behave(p party, b behavior) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if old, ok := w.destinations[p]; ok {
		close(old.replaced)
	}
	w.destinations[p] = destination{b, make(chan struct{})}
}

func (w *world) fire(p party, n int) {
	var events []any
	w.mu.Lock()
	first := len(w.deliveries)
	for number := first; number < first+n; number++ {
		w.deliveries = append(w.deliveries, &delivery{party: p, number: number, fired: w.now()})
		payload, _ := json.Marshal(job{p.key, number})
		events = append(events, waybill.Event{Name: p.receiver, Payload: payload})
	}
	w.mu.Unlock()
	ids, err := w.store.FireAll(w.t.Context(), events...)
	w.must(err)
	for i, id := range ids {
		w.deliveries[first+i].event = id
	}
}

func (w *world) probe(p party) {
	w.fire(p, 1)
	w.probes = append(w.probes, w.deliveries[len(w.deliveries)-1])
}

func (w *world) finished() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return everythingIsDelivered(&w.record) == nil
}

func (w *world) start() (stop func()) {
	var queue backend.TaskBackend = local.New()
	if w.sharedQueue {
		queue = w.queue
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	ended := make(chan error)
	options := bridge.Options{Slots: w.slots, Drain: 500 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)}
	if w.stock == nil {
		go func() { ended <- bridge.Run(ctx, w.store, queue, options) }()
	} else {
		relays := &launch.Stock{Store: w.stock.Open(waybill.NewRegistry("shop")), Logger: options.Logger}
		go func() { ended <- w.runWithStockRelays(ctx, relays, options) }()
	}
	return func() {
		cancel()
		if err := <-ended; err != nil {
			w.t.Error(err)
		}
	}
}

func (w *world) runWithStockRelays(ctx context.Context, relays *launch.Stock, options bridge.Options) error {
	own, err := worker.New(worker.Config{Store: w.store, Backend: w.queue, Slots: options.Slots, Drain: options.Drain, Logger: options.Logger})
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.Go(func() error { return own.Run(ctx) })
	for ctx.Err() == nil {
		if _, err := relays.Load(ctx); err == nil { // the worker has recorded its receivers
			group.Go(func() error {
				return relays.Run(ctx, launch.Process{Store: relays.Store, Queue: w.queue, Logger: options.Logger}, relay.Config{})
			})
			break
		}
		time.Sleep(time.Millisecond)
	}
	return group.Wait()
}

func (w *world) restart(process int) {
	from := w.now()
	w.stops[process]()
	w.stops[process] = w.start()
	w.stopped = append(w.stopped, period{from, w.now()})
}

func (w *world) outage(length time.Duration) {
	w.queue.refuseUntil(time.Now().Add(length))
	w.stopped = append(w.stopped, period{w.now(), w.now() + length})
}

func (w *world) pause(lane, receiver string) {
	request := store.PauseRequest{Lane: lane, Receiver: receiver, By: "test", Reason: "test"}
	_, err := ops.Pause(w.t.Context(), w.store, request)
	w.must(err)
	w.stopped = append(w.stopped, period{w.now(), w.now() + longestPause})
}

func (w *world) resume(lane, receiver string) {
	_, err := ops.Resume(w.t.Context(), w.store, lane, receiver, operator)
	w.must(err)
}

// retry retries the failed deliveries of a party. The zero party selects all.
func (w *world) retry(p party) {
	filter := store.Filter{Receiver: p.receiver, Target: p.key, Status: waybill.Failed, Limit: 1000}
	_, _, err := ops.Retry(w.t.Context(), w.store, filter, operator)
	w.must(err)
}

// retryOldest retries a delivery that has succeeded, and one that was replaced. It does nothing without Flow.Latest.
func (w *world) retryOldest(p party) {
	if !w.receiver(p.receiver).latest { // a later incident has removed it
		return
	}
	for _, status := range []waybill.Status{waybill.Succeeded, waybill.Cancelled} {
		filter := store.Filter{Receiver: p.receiver, Target: p.key, Status: status, Limit: 1}
		_, err := w.store.Retry(w.t.Context(), filter)
		w.must(err)
	}
}

// cancelOldest does nothing if that delivery is queued or running.
func (w *world) cancelOldest(p party) {
	var oldest *delivery
	w.mu.Lock()
	for _, d := range w.deliveries {
		if oldest == nil && d.party == p && !d.succeeded && !d.cancelled {
			oldest = d
		}
	}
	w.mu.Unlock()
	if oldest == nil {
		return
	}
	for _, status := range []waybill.Status{waybill.Pending, waybill.Failed} {
		n, _, err := ops.Cancel(w.t.Context(), w.store, store.Filter{Events: []int64{oldest.event}, Status: status}, operator)
		w.must(err)
		oldest.cancelled = oldest.cancelled || n > 0
	}
}

func (w *world) setLimit(where scope, to *limit) {
	request := ops.LimitRequest{Receiver: where.receiver, Target: where.key, PerKey: where.eachKey, Reset: to == nil}
	if to != nil {
		request.LimitValues = ops.LimitValues{Concurrency: &to.concurrency, Rate: &to.rate, Burst: &to.burst}
	}
	_, err := ops.SetLimit(w.t.Context(), w.store, request, operator)
	w.must(err)
	for _, other := range w.receivers {
		if other.shares && w.receiver(where.receiver).shares && other.name != where.receiver {
			w.changes = append(w.changes, change{w.now(), scope{party{other.name, where.key}, where.eachKey}, to, true})
		}
	}
	w.changes = append(w.changes, change{w.now(), where, to, false})
}

func (w *world) liftLimits() {
	w.lifted = w.now()
	for _, c := range w.changes {
		w.setLimit(c.scope, &limit{})
	}
	for _, r := range w.receivers {
		w.setLimit(scope{party: party{receiver: r.name}}, &limit{})
		if r.keys != noKeys {
			w.setLimit(scope{party: party{receiver: r.name}, eachKey: true}, &limit{})
		}
	}
}

// sharedQueue is like a queue server. It has no capacity, and keeps its messages while a process restarts.
type sharedQueue struct {
	mu      sync.Mutex
	queues  map[string]chan waybill.Message
	refuses time.Time // until then
}

func newSharedQueue() *sharedQueue { return &sharedQueue{queues: map[string]chan waybill.Message{}} }

func (q *sharedQueue) named(name string) chan waybill.Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queues[name] == nil {
		q.queues[name] = make(chan waybill.Message, 20_000)
	}
	return q.queues[name]
}

func (q *sharedQueue) refuseUntil(end time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.refuses = end
}

func (q *sharedQueue) Enqueue(_ context.Context, name string, messages []waybill.Message) error {
	q.mu.Lock()
	down := time.Now().Before(q.refuses)
	q.mu.Unlock()
	if down {
		return &backend.EnqueueError{Err: errors.New("connection refused"), NotSent: messages}
	}
	for _, m := range messages {
		q.named(name) <- m
	}
	return nil
}

func (q *sharedQueue) Consume(ctx context.Context, name string, slots int, handle backend.Handler) error {
	return gated.Consume(ctx, q.named(name), slots, handle)
}

func (q *sharedQueue) Depth(_ context.Context, name string) (backend.Depth, error) {
	return backend.Depth{Ready: new(len(q.named(name)))}, nil
}
