package worker_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/gated"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/worker"
)

// setupBesideIdle declares a slow receiver and two idle ones, for which each worker keeps two slots free.
func setupBesideIdle(t *testing.T, slow *destination) *testBundle {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "slow", Event: "parcel.sent", Run: slow.run, Options: waybill.Options{Timeout: time.Hour}})
	for i := range 2 {
		reg.Add(waybill.Receiver{Key: fmt.Sprint("idle", i), Event: "parcel.lost", Run: succeed})
	}
	return setupWith(t, reg)
}

// A worker that has only spare slots left must not keep sending messages to the back of the queue.
func TestSpareSlotsKeepABacklogInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := destination{takes: always(8 * time.Second)}
		b := setupBesideIdle(t, &slow)
		var takes atomic.Int64
		b.store.Before(func(_ context.Context, method string, argument any) error {
			if method == "Take" {
				takes.Add(int64(len(argument.([]waybill.Message))))
			}
			return nil
		})
		stop := b.runAll(4)
		const deliveries = 600
		for range deliveries { // 4.5 a second, and 32 slots finish 4
			b.fire(1)
			time.Sleep(2 * time.Second / 9)
		}
		time.Sleep(time.Minute)
		// The longest wait depends on the order of goroutines, so count the takes. Releasing each second needs about 1180.
		if _, started := slow.longest(); started != deliveries || takes.Load() > deliveries*3/2 {
			t.Errorf("%d deliveries have started after %d takes", started, takes.Load())
		}
		stop()
	})
}

// Long runs still show how long they have waited in the queue after their backlog has ended.
func TestSpareSlotsKeepNoMessagesAfterABacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		slow := destination{takes: func(*waybill.Delivery) time.Duration {
			if runs.Add(1) <= 24 {
				return 3 * time.Minute
			}
			return time.Millisecond
		}}
		b := setupBesideIdle(t, &slow)
		b.enqueue(30)
		time.Sleep(time.Minute)
		b.start()
		synctest.Wait()
		stopOther := b.runAll(2)

		// Each worker starts eight runs, and fetches two more messages. Later, one with room is added.
		time.Sleep(13500 * time.Millisecond)
		stopAdded := b.runAll(1)
		time.Sleep(4 * time.Second)
		if _, started := slow.longest(); started != 30 {
			t.Errorf("%d of 30 deliveries have started", started)
		}

		time.Sleep(3 * time.Minute)
		stopAdded()
		stopOther()
		b.stop()
	})
}

// The lease of a message in a local queue is short, and relays report its end as a crash.
func TestSpareSlotsKeepNoMessagesOfALocalQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		slow := destination{takes: func(*waybill.Delivery) time.Duration { return time.Duration(30+7*runs.Add(1)%40) * time.Second }}
		b := setupBesideIdle(t, &slow)
		b.config.Backend = local.New()
		w, err := worker.New(b.config)
		if err != nil {
			t.Fatal(err)
		}
		r, err := relay.New(relay.Config{Store: b.store, Backend: b.config.Backend, Logger: b.config.Logger})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { _ = w.Run(ctx) })
		all.Go(func() { _ = r.Run(ctx) })
		b.fire(64)
		time.Sleep(9 * time.Minute)
		cancel()
		all.Wait()
		b.wantSucceeded(64)
		if lines := b.log.Lines("leases expired"); len(lines) > 0 {
			t.Errorf("the relay has reported %d times that leases expired: %s", len(lines), lines[0])
		}
	})
}

type gatedQueue struct{ *queue }

func (q gatedQueue) Consume(ctx context.Context, _ string, slots int, handle backend.Handler) error {
	return gated.Consume(ctx, q.messages, slots, handle)
}

// When quick runs turn slow, the worker has fetched too much. After Relay.Once, nobody would send those messages again.
func TestMessagesAreOnlyHandedBackToARunningRelay(t *testing.T) {
	t.Parallel()
	for _, hasRelay := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var runs, releases atomic.Int64
			b := setupBesideIdle(t, &destination{takes: func(*waybill.Delivery) time.Duration {
				if runs.Add(1) <= 40 {
					return 20 * time.Millisecond
				}
				return 800 * time.Millisecond
			}})
			b.store.Before(func(_ context.Context, method string, _ any) error {
				if method == "Release" {
					releases.Add(1)
				}
				return nil
			})
			b.config.Backend = gatedQueue{b.queue}
			b.enqueue(60)
			if hasRelay {
				defer b.runAll(0)()
			}
			b.start()
			time.Sleep(10 * time.Second)
			b.stop()
			b.wantSucceeded(60)
			if n := releases.Load(); (n > 0) != hasRelay {
				t.Errorf("the worker has released rows %d times, and a relay was running: %t", n, hasRelay)
			}
		})
	}
}
