package bridge_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/gated"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// serverQueue has no limit, as Redis or RabbitMQ. So relays use their window.
type serverQueue chan waybill.Message

func (q serverQueue) Enqueue(_ context.Context, _ string, messages []waybill.Message) error {
	for _, message := range messages {
		q <- message
	}
	return nil
}

func (q serverQueue) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	return gated.Consume(ctx, q, slots, handle)
}

// call is the event of the receiver "keyed", and plainCall that of "plain".
type call struct {
	Key   string
	Takes time.Duration
}

type plainCall call

// tenants has a relay for the receiver "keyed", and records the runs of each key.
type tenants struct {
	*testing.T
	store    *sqlite.Store
	queue    backend.TaskBackend
	messages atomic.Int64
	running  sync.WaitGroup

	plainFlow *waybill.Flow // gives the receiver "plain" keys too

	mu    sync.Mutex
	waits map[string][]time.Duration
}

var quietLog = slog.New(slog.DiscardHandler)

// onQueues runs a test in simulated time. With beside, the lane also has the receiver "plain".
func onQueues(t *testing.T, f waybill.Flow, beside bool, test func(*tenants)) {
	t.Parallel()
	for _, name := range []string{"local", "server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := &tenants{T: t, queue: local.New(), waits: map[string][]time.Duration{}}
				if name == "server" {
					b.queue = make(serverQueue, 20_000)
				}
				if beside {
					b.start(f, waybill.DefaultLane)
				} else {
					b.start(f, "")
				}
				test(b)
			})
		})
	}
}

// start declares the receiver "plain" in plainLane, unless that is empty.
func (b *tenants) start(f waybill.Flow, plainLane string) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[call](reg, "call")
	waybill.Declare[plainCall](reg, "plain")
	f.Key = waybill.KeyOf(func(c call) string { return c.Key })
	waybill.On(reg, "keyed", b.run, waybill.Options{Flow: &f})
	if plainLane != "" {
		run := func(ctx context.Context, c plainCall) error { return b.run(ctx, call(c)) }
		waybill.On(reg, "plain", run, waybill.Options{Lane: plainLane, Flow: b.plainFlow})
	}
	var err error
	if b.store, err = sqlite.Open(b.Context(), ":memory:", reg, sqlite.Options{Logger: quietLog}); err != nil {
		b.Fatal(err)
	}
	hooks := relay.Hooks{Enqueued: func(_ string, n int, _ error) { b.messages.Add(int64(n)) }}
	for lane := range reg.Lanes() {
		r, err := relay.New(relay.Config{Store: b.store, Backend: b.queue, Lane: lane, Logger: quietLog, Hooks: hooks})
		if err != nil {
			b.Fatal(err)
		}
		b.running.Go(func() { _ = r.Run(b.Context()) })
	}
	b.Cleanup(func() {
		b.running.Wait()
		b.store.Close()
	})
}

func (b *tenants) addWorker(middleware ...worker.Middleware) {
	w, err := worker.New(worker.Config{
		Store: b.store, Backend: b.queue, Drain: time.Millisecond, Logger: quietLog, Middleware: middleware,
	})
	if err != nil {
		b.Fatal(err)
	}
	b.running.Go(func() { _ = w.Run(b.Context()) })
}

// run defers its key if the call takes a negative time.
func (b *tenants) run(ctx context.Context, c call) error {
	b.mu.Lock()
	b.waits[c.Key] = append(b.waits[c.Key], time.Since(waybill.DeliveryFrom(ctx).DueAt))
	b.mu.Unlock()
	if c.Takes < 0 {
		return waybill.Defer(10 * time.Minute)
	}
	return lasts(ctx, c.Takes)
}

func (b *tenants) fire(n int, event any) {
	if _, err := b.store.FireAll(b.Context(), slices.Repeat([]any{event}, n)...); err != nil {
		b.Fatal(err)
	}
}

// waitsOf returns how long each run of a key has waited, sorted.
func (b *tenants) waitsOf(key string) []time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(slices.Values(b.waits[key]))
}

const ms = time.Millisecond

func TestBusyLaneLeavesASlotBesideAHangingKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &tenants{T: t, queue: local.New(), waits: map[string][]time.Duration{}}
		b.start(waybill.Flow{}, "other")
		b.addWorker()
		b.fire(20, call{"hangs", time.Hour})
		time.Sleep(2 * time.Second)
		b.fire(20, plainCall{"other", time.Minute})
		time.Sleep(2 * time.Second)
		b.fire(1, call{"new", 0})
		time.Sleep(time.Second)
		if len(b.waitsOf("other")) == 0 || len(b.waitsOf("new")) != 1 {
			t.Errorf("the runs have waited %v and %v, want some of the other lane and one of the new key", b.waitsOf("other"), b.waitsOf("new"))
		}
	})
}

func TestHangingKeysLeaveTheirLaneItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &tenants{T: t, queue: local.New(), waits: map[string][]time.Duration{}}
		b.plainFlow = &waybill.Flow{Key: waybill.KeyOf(func(c plainCall) string { return c.Key })}
		b.start(waybill.Flow{}, "other")
		b.addWorker()
		for _, key := range []string{"first", "second"} {
			b.fire(20, call{key, time.Hour})
			time.Sleep(2 * time.Second)
		}
		for i := range 100 { // a key without a run may take the last slot
			b.fire(1, plainCall{fmt.Sprint(i), 200 * ms})
		}
		time.Sleep(time.Second)
		b.fire(1, call{"new", 0})
		time.Sleep(5 * time.Second)
		if len(b.waitsOf("new")) != 1 {
			t.Error("a new key has not run within 5s, because the other lane got each free slot")
		}
	})
}

func TestStuckWorkerDoesNotStopAKey(t *testing.T) {
	t.Parallel()
	for _, takes := range soak.First(1, []time.Duration{200 * ms, time.Second}) {
		t.Run(takes.String(), func(t *testing.T) {
			onQueues(t, waybill.Flow{}, false, func(b *tenants) {
				b.addWorker()
				time.Sleep(time.Second)
				b.addWorker(func(func(context.Context, *waybill.Delivery) error) func(context.Context, *waybill.Delivery) error {
					return func(ctx context.Context, _ *waybill.Delivery) error { return lasts(ctx, time.Hour) }
				})
				time.Sleep(6 * time.Second) // the relay has counted the slots of one worker, and keeps that number for 5 s
				b.fire(400, call{"a", takes})
				time.Sleep(40 * takes)
				runs, alone := len(b.waitsOf("a")), 8*40
				if runs < alone/2 {
					b.Errorf("%d runs, want at least half of the %d that 8 slots allow", runs, alone)
				}
			})
		})
	}
}

func TestDeferralStopsQueuedDeliveriesInAllWorkers(t *testing.T) {
	onQueues(t, waybill.Flow{}, false, func(b *tenants) {
		b.addWorker()
		b.addWorker()
		b.fire(300, call{"a", 20 * ms})
		b.fire(1, call{"a", -1})
		b.fire(400, call{"a", 20 * ms})
		time.Sleep(10 * time.Second)
		if after := len(b.waitsOf("a")) - 301; after > 20 {
			b.Errorf("%d runs followed the deferral, want at most one for each of the 20 slots", after)
		}
	})
}
