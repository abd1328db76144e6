package bridge_test

import (
	"context"
	"errors"
	"flag"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/jitter"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

var jitterSeed = flag.Uint64("jitter", 1, "the seed of Waybill's jitter, or 0 for chance")

func TestMain(m *testing.M) {
	flag.Parse()
	jitter.Seed(*jitterSeed)
	goleak.VerifyTestMain(m)
}

// testBundle is a store with receivers in three lanes, of which "here" needs no queue.
type testBundle struct {
	store *memstore.Store
	queue *queue
	log   *logtest.Log
	opts  bridge.Options
}

func setup(t *testing.T) *testBundle {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	for _, lane := range []string{"default", "mail", "here"} {
		reg.Add(waybill.Receiver{Key: lane, Event: "*", Options: waybill.Options{Lane: lane}, Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	reg.AddLane("here", waybill.LaneOptions{InRelay: true})
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	logger, log := logtest.New()
	return &testBundle{store: memstore.New(t, reg), queue: &queue{Queue: local.New(), messages: map[string]int{}}, log: log, opts: bridge.Options{Logger: logger}}
}

// queue counts the messages of each queue. Consume returns failure, if it is set.
type queue struct {
	*local.Queue
	failure error

	mu       sync.Mutex
	messages map[string]int
}

func (q *queue) Enqueue(ctx context.Context, name string, messages []waybill.Message) error {
	q.mu.Lock()
	q.messages[name] += len(messages)
	q.mu.Unlock()
	return q.Queue.Enqueue(ctx, name, messages)
}

func (q *queue) Consume(ctx context.Context, name string, slots int, handle backend.Handler) error {
	if q.failure != nil {
		return q.failure
	}
	return q.Queue.Consume(ctx, name, slots, handle)
}

func TestRunServesAllLanes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- bridge.Run(ctx, b.store, b.queue, b.opts) }()
		for range 3 {
			if _, err := b.store.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte(`{}`)}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		stop()
		if err := <-done; err != nil {
			t.Errorf("Run returned %v after a stop", err)
		}
		if succeeded, err := b.store.Deliveries(t.Context(), store.Filter{Status: waybill.Succeeded}); err != nil || len(succeeded) != 9 {
			t.Errorf("%d deliveries succeeded, %v; want 9", len(succeeded), err)
		}
		if got := b.queue.messages; got["waybill-default"] != 3 || got["waybill-mail"] != 3 || got["waybill-here"] != 0 {
			t.Errorf("messages by queue %v, want 3 in default and mail, and none of lane here", got)
		}
	})
}

func TestPollOfTheRelays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		var polls atomic.Int64
		b.opts.Poll = 200 * time.Millisecond
		b.opts.RelayHooks.Polled = func(string, int, time.Duration, error) { polls.Add(1) }
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		if err := bridge.Run(ctx, b.store, b.queue, b.opts); err != nil || polls.Load() < 3*50 {
			t.Errorf("3 relays polled %d times in 10 seconds, %v; want 50 times each", polls.Load(), err)
		}
	})
}

// A message in the local queue can wait for longer than its row's lease. The row is then
// claimed again, and no worker may get the old message.
func TestRunsLongerThanTheQueueLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		reg := waybill.NewRegistry("shop")
		var runs, refused atomic.Int64
		reg.Add(waybill.Receiver{Key: "report", Event: "*", Options: waybill.Options{Lease: time.Hour}, Run: func(context.Context, *waybill.Delivery) error {
			runs.Add(1)
			time.Sleep(10 * time.Minute)
			return nil
		}})
		b.store, b.opts.Slots = memstore.New(t, reg), 5
		b.opts.WorkerHooks.Refused = func(waybill.Taken, time.Duration) { refused.Add(1) }
		if _, err := b.store.FireAll(t.Context(), slices.Repeat([]any{waybill.Event{Name: "month.ended", Payload: []byte(`{}`)}}, 50)...); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Hour)
		defer stop()
		if err := bridge.Run(ctx, b.store, b.queue, b.opts); err != nil {
			t.Error(err)
		}
		if runs.Load() != 50 || refused.Load() > 0 {
			t.Errorf("%d runs and %d refused messages, want 50 runs", runs.Load(), refused.Load())
		}
	})
}

// Messages in a process can wait behind long runs. Another process with free slots then runs
// them, and does not wait for the lane's queue lease.
func TestAnotherProcessHelps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		reg := waybill.NewRegistry("shop")
		var started atomic.Int64
		reg.Add(waybill.Receiver{Key: "report", Event: "*", Options: waybill.Options{Lease: 2 * time.Hour}, Run: func(ctx context.Context, _ *waybill.Delivery) error {
			run := time.Millisecond
			if started.Add(1) > 10 {
				run = time.Hour
			}
			select {
			case <-time.After(run):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}})
		b.store, b.opts.Slots = memstore.New(t, reg), 5
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 2)
		start := func() { ended <- bridge.Run(ctx, b.store, local.New(), b.opts) }
		fire := func() {
			if _, err := b.store.FireAll(t.Context(), slices.Repeat([]any{waybill.Event{Name: "month.ended", Payload: []byte(`{}`)}}, 10)...); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		go start()
		fire()
		fire()
		go start()
		time.Sleep(time.Minute)
		if n := started.Load(); n != 20 {
			t.Errorf("%d runs have started, want 20", n)
		}
		stop()
		if err := errors.Join(<-ended, <-ended); err != nil {
			t.Error(err)
		}
	})
}

func TestOneFailureEndsRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		b.queue.failure = errors.New("access refused")
		if err := bridge.Run(t.Context(), b.store, b.queue, b.opts); !errors.Is(err, b.queue.failure) {
			t.Errorf("Run returned %v, want %v", err, b.queue.failure)
		}
		b.log.Want(t, 1, "level=ERROR", "bridge failed", "access refused")
	})
}

func TestRunRefusesWrongConfigurations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	if err := bridge.Run(t.Context(), b.store, nil, b.opts); err == nil {
		t.Error("Run accepted a missing queue")
	}
	b.opts.Slots = -1
	if err := bridge.Run(t.Context(), b.store, b.queue, b.opts); err == nil {
		t.Error("Run accepted negative slots")
	}
	b.log.Want(t, 2, "level=ERROR", "bridge failed")
}

// checked is a queue whose server is configured wrongly.
type checked struct{ *queue }

func (checked) Check(context.Context, string) error { return errors.New("wrong eviction policy") }

func TestRunWarnsOfAWrongConfiguration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- bridge.Run(ctx, b.store, checked{b.queue}, b.opts) }()
		time.Sleep(time.Second)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		b.log.Want(t, 1, "level=WARN", "wrong eviction policy")
	})
}
