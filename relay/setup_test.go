package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/recorded"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDown = errors.New("connection refused")

// testBundle is a lane with its queue and its workers. Time is that of a synctest bubble,
// so tests are exact and take no time.
type testBundle struct {
	*testing.T
	store *memstore.Store
	queue *testQueue
	log   *logtest.Log
	stock map[*waybill.Registry]*waybill.Registry // by that of the program; nil for relays with the code

	mu    sync.Mutex
	calls map[string][]time.Time // of the store, by method
	on    map[string]func(ctx context.Context, request any) error
	after map[string]func() error
	runs  []int64 // deliveries that workers ran, in order
	stale int     // messages that their rows refused
}

// test runs f with receivers a and b of lane default and receiver m of lane mail, and
// with queue leases of one minute. It does that both for relays with the code and for stock ones.
func test(t *testing.T, f func(b *testBundle)) {
	t.Parallel()
	t.Run("code", func(t *testing.T) { testWith(t, nil, f) })
	t.Run("stock", func(t *testing.T) { testWith(t, map[*waybill.Registry]*waybill.Registry{}, f) })
}

// stockStore is the store of a stock relay.
type stockStore struct {
	store.Store
	registry *waybill.Registry
}

func (s stockStore) Info() store.Info {
	info := s.Store.Info()
	info.Registry = s.registry
	return info
}

// asStock gives a store the registry that the records of its program lead to.
func (b *testBundle) asStock(st store.Store) store.Store {
	program := st.Info().Registry
	var facts []declared.Fact
	for _, r := range program.Receivers("") {
		settings := owners.Encode(owners.SettingsOf(r, program.Lanes()[r.Lane]))
		record := owners.Encode(owners.Declaration{Lane: r.Lane, OnFailure: r.OnFailure})
		facts = append(facts, declared.Fact{Kind: owners.SettingsKind, Name: r.Key, Service: "shop", Value: settings},
			declared.Fact{Kind: owners.ReceiverKind, Name: r.Key, Service: "shop", Value: record})
	}
	if b.stock[program] == nil {
		b.stock[program] = waybill.NewRegistry("shop")
	}
	recorded.Replace(b.stock[program], owners.NewRecords(1, facts).Registry("shop"))
	return stockStore{st, b.stock[program]}
}

func testWith(t *testing.T, stock map[*waybill.Registry]*waybill.Registry, f func(b *testBundle)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		reg := waybill.NewRegistry("shop")
		for key, lane := range map[string]string{"a": "default", "b": "default", "m": "mail"} {
			reg.Add(waybill.Receiver{
				Key: key, Event: "fired." + key, Options: waybill.Options{Lane: lane, Lease: time.Hour},
				Run: func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		for _, lane := range []string{"default", "mail"} {
			reg.AddLane(lane, waybill.LaneOptions{QueueLease: time.Minute})
		}
		b := &testBundle{
			T: t, stock: stock, store: memstore.New(t, reg), queue: &testQueue{signal: make(chan struct{}, 1)},
			calls: map[string][]time.Time{}, on: map[string]func(context.Context, any) error{}, after: map[string]func() error{},
		}
		b.store.Before(func(ctx context.Context, method string, request any) error {
			if ctx.Value(uncounted{}) != nil {
				return nil
			}
			b.mu.Lock()
			b.calls[method] = append(b.calls[method], time.Now())
			call := b.on[method]
			b.mu.Unlock()
			if call != nil {
				return call(ctx, request)
			}
			return nil
		})
		b.store.After(func(_ context.Context, method string, _ any) error {
			b.mu.Lock()
			call := b.after[method]
			b.mu.Unlock()
			if call != nil {
				return call()
			}
			return nil
		})
		f(b)
	})
}

// before sets what happens before the store's method. Nil is nothing.
func (b *testBundle) before(method string, call func(ctx context.Context, request any) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.on[method] = call
}

func (b *testBundle) afterwards(method string, call func() error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.after[method] = call
}

// count returns how often the store's method was called.
func (b *testBundle) count(method string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.calls[method])
}

func (b *testBundle) new(config Config) *Relay {
	b.Helper()
	if config.Store == nil {
		config.Store = b.store
	}
	if b.stock != nil {
		config.Store = b.asStock(config.Store)
	}
	if config.Backend == nil {
		config.Backend = measuredQueue{b.queue}
	}
	var log *logtest.Log
	config.Logger, log = logtest.New()
	if b.log == nil {
		b.log = log
	}
	r, err := New(config)
	if err != nil {
		b.Fatal(err)
	}
	return r
}

// run starts the relay. stop ends it; the end of the test does that as well.
func (b *testBundle) run(config Config) (r *Relay, stop func()) {
	b.Helper()
	r = b.new(config)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			b.Errorf("Run returned %v, want nil", err)
		}
	})
	b.Cleanup(stop)
	return r, stop
}

func (b *testBundle) once(r *Relay, limit, want int) {
	b.Helper()
	if n, err := r.Once(context.Background(), limit); n != want || err != nil {
		b.Fatalf("Once moved %d rows and returned %v, want %d rows", n, err, want)
	}
}

// fire fires n events for a receiver and returns the ids of the deliveries.
func (b *testBundle) fire(receiver string, n int) []int64 {
	b.Helper()
	events := make([]any, n)
	for i := range events {
		events[i] = waybill.Event{Name: "fired." + receiver, Payload: []byte(`{}`)}
	}
	if _, err := b.store.FireAll(context.Background(), events...); err != nil {
		b.Fatal(err)
	}
	var ids []int64
	for _, row := range b.store.Rows() {
		ids = append(ids, row.ID)
	}
	return ids[len(ids)-n:]
}

// claim claims due rows for a relay that then dies.
func (b *testBundle) claim(n int) []waybill.Message {
	b.Helper()
	rows, err := b.store.Claim(context.Background(), store.ClaimRequest{Relay: "dead", Receivers: []string{"a", "b"}, Limit: n, Lease: time.Minute})
	if err != nil || len(rows) != n {
		b.Fatalf("claimed %d rows (%v), want %d", len(rows), err, n)
	}
	return messagesOf(rows)
}

func (b *testBundle) pause(lane, receiver string, length time.Duration) {
	b.Helper()
	request := store.PauseRequest{Lane: lane, Receiver: receiver, For: length, By: "ann", Reason: "maintenance", Replace: true}
	if _, err := b.store.Pause(context.Background(), request); err != nil {
		b.Fatal(err)
	}
}

// work runs workers until stop is called, or until the test ends.
func (b *testBundle) work(slots int, run time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for range slots {
		workers.Go(func() {
			for {
				message, ok := b.queue.next(ctx)
				if !ok {
					return
				}
				b.deliver(message, run)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		workers.Wait()
	})
	b.Cleanup(stop)
	return stop
}

func (b *testBundle) deliver(message waybill.Message, run time.Duration) {
	ctx := context.Background()
	taken, err := waybill.Take(ctx, b.store, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{message}})
	switch {
	case err != nil:
		b.Errorf("take: %v", err)
		return
	case taken[0].Refusal == waybill.RefusedHere:
		_, err = b.store.Release(ctx, store.ReleaseRequest{Claims: []waybill.Message{message}})
	case taken[0].Refusal != "":
		b.mu.Lock()
		b.stale++
		b.mu.Unlock()
	default:
		time.Sleep(run)
		_, err = b.store.Ack(ctx, []store.Ack{{Message: taken[0].Delivery.Claim(), Status: waybill.Succeeded}})
		b.mu.Lock()
		b.runs = append(b.runs, message.DeliveryID)
		b.mu.Unlock()
	}
	if err != nil {
		b.Errorf("release or ack: %v", err)
	}
}

// sleep sleeps and then waits until all goroutines have done what is due by then.
func (b *testBundle) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// settles waits until no delivery is owed.
func (b *testBundle) settles(within time.Duration) {
	b.Helper()
	for end := time.Now().Add(within); len(b.store.Rows()) > 0; b.sleep(within / 100) {
		if time.Now().After(end) {
			b.Fatalf("%d deliveries are still owed after %s", len(b.store.Rows()), within)
		}
	}
}

// wantRuns fails the test unless each delivery ran once and no message was stale.
func (b *testBundle) wantRuns(n int) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	ids := slices.Sorted(slices.Values(b.runs))
	if len(ids) != n || len(slices.Compact(ids)) != n || b.stale > 0 {
		b.Errorf("%d runs and %d stale messages, want %d runs and none", len(b.runs), b.stale, n)
	}
}

func (b *testBundle) wantIDs(what string, got, want []int64) {
	b.Helper()
	if !slices.Equal(got, want) {
		b.Errorf("%s: deliveries %v, want %v", what, got, want)
	}
}

// testQueue is first in, first out. It remembers all that it was given.
type testQueue struct {
	mu      sync.Mutex
	waiting []waybill.Message
	batches [][]waybill.Message
	signal  chan struct{}
	empty   int // how often a worker found no message
	// answer is what Enqueue does in place of adding the messages.
	answer func(ctx context.Context, messages []waybill.Message) error
}

func (q *testQueue) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	q.mu.Lock()
	q.batches = append(q.batches, messages)
	answer := q.answer
	q.mu.Unlock()
	if answer != nil {
		return answer(ctx, messages)
	}
	q.add(messages)
	return nil
}

func (q *testQueue) Consume(context.Context, string, int, backend.Handler) error {
	return errors.New("the workers of these tests call next")
}

func (q *testQueue) answers(answer func(ctx context.Context, messages []waybill.Message) error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.answer = answer
}

func (q *testQueue) add(messages []waybill.Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, messages...)
	q.wake()
}

func (q *testQueue) wake() {
	select {
	case q.signal <- struct{}{}:
	default:
	}
}

// next waits for the oldest message.
func (q *testQueue) next(ctx context.Context) (waybill.Message, bool) {
	for first := true; ; first = false {
		q.mu.Lock()
		if len(q.waiting) > 0 && ctx.Err() == nil {
			message := q.waiting[0]
			q.waiting = q.waiting[1:]
			if len(q.waiting) > 0 {
				q.wake()
			}
			q.mu.Unlock()
			return message, true
		}
		if first {
			q.empty++
		}
		q.mu.Unlock()
		select {
		case <-q.signal:
		case <-ctx.Done():
			return waybill.Message{}, false
		}
	}
}

// flush loses all messages.
func (q *testQueue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = nil
}

func (q *testQueue) depth() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting)
}

// ids returns the deliveries of all messages, in order.
func (q *testQueue) ids() (ids []int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, batch := range q.batches {
		for _, message := range batch {
			ids = append(ids, message.DeliveryID)
		}
	}
	return ids
}

// sizes returns how many messages each batch had.
func (q *testQueue) sizes() (sizes []int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, batch := range q.batches {
		sizes = append(sizes, len(batch))
	}
	return sizes
}

// notSent is the answer of a queue that cannot be reached.
func notSent(_ context.Context, messages []waybill.Message) error {
	return &backend.EnqueueError{Err: errDown, NotSent: messages}
}
