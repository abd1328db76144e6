package worker_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// destination is where a receiver sends its deliveries. It counts the runs at a time, and
// records how long each delivery waited for its first run.
type destination struct {
	takes func(d *waybill.Delivery) time.Duration

	mu              sync.Mutex
	now, most, runs int
	waited          []time.Duration
}

func (s *destination) run(ctx context.Context, d *waybill.Delivery) error {
	s.mu.Lock()
	s.now++
	s.runs++
	s.most = max(s.most, s.now)
	if d.Attempt == 1 {
		s.waited = append(s.waited, time.Since(d.DueAt))
	}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.now--
		s.mu.Unlock()
	}()
	select {
	case <-time.After(s.takes(d)):
		return nil
	case <-ctx.Done():
		return errors.New("no answer")
	}
}

// counts returns how many run now, how many ran at a time, and how many in all.
func (s *destination) counts() (now, most, runs int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now, s.most, s.runs
}

// longest returns the longest wait of a delivery, and how many have run.
func (s *destination) longest() (wait time.Duration, deliveries int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, waited := range s.waited {
		wait = max(wait, waited)
	}
	return wait, len(s.waited)
}

func always(length time.Duration) func(*waybill.Delivery) time.Duration {
	return func(*waybill.Delivery) time.Duration { return length }
}

// TestHangingDestinationLeavesSlots: the deliveries of other receivers start soon, and the
// receiver with the destination that hangs makes progress.
func TestHangingDestinationLeavesSlots(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                  string
		slots, workers, burst int
		hanging               int           // receivers
		healthy               time.Duration // until they hang
		most                  int           // runs that hang at a time
	}{
		{name: "steady flow", slots: 10, workers: 1, hanging: 1, most: 9},
		{name: "burst", slots: 10, workers: 1, hanging: 1, burst: 100, most: 9},
		{name: "two workers", slots: 10, workers: 2, hanging: 1, burst: 100, most: 18},
		{name: "begins to hang", slots: 10, workers: 1, hanging: 1, healthy: 20 * time.Second, most: 9},
		{name: "begins to hang, two slots", slots: 2, workers: 1, hanging: 1, healthy: 20 * time.Second, most: 1},
		{name: "two receivers", slots: 10, workers: 1, hanging: 2, most: 9},
		{name: "two receivers begin to hang", slots: 10, workers: 1, hanging: 2, healthy: 20 * time.Second, most: 9},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				healthy := destination{takes: always(20 * time.Millisecond)}
				hanging := destination{takes: func(*waybill.Delivery) time.Duration {
					if time.Since(began) < c.healthy {
						return 20 * time.Millisecond
					}
					return time.Hour
				}}
				receivers := []waybill.Receiver{receiver("works", healthy.run)}
				for i := range c.hanging {
					receivers = append(receivers, receiver(fmt.Sprint("hangs ", i), hanging.run, waybill.Options{Timeout: 30 * time.Second}))
				}
				b := setup(t, receivers...)
				b.config.Slots = c.slots
				releases := b.countReleases()
				stop := b.runAll(c.workers)
				b.fire(c.burst)
				for time.Since(began) < c.healthy+time.Minute {
					b.fire(1)
					time.Sleep(250 * time.Millisecond)
				}
				wait, ran := healthy.longest()
				if fired := c.burst + int((c.healthy+time.Minute)/(250*time.Millisecond)); ran < fired-5 || wait > 3*time.Second {
					t.Errorf("%d of %d healthy deliveries ran, the last after %s; want all within 3s", ran, fired, wait)
				}
				least := c.slots * c.workers * 3 / 4
				if _, most, runs := hanging.counts(); most > c.most || runs < least {
					t.Errorf("%d runs that hang, at most %d at a time; want at least %d and at most %d", runs, most, least, c.most)
				}
				if releases.Load() > 15_000 {
					t.Errorf("%d releases in a minute, want at most 15000", releases.Load())
				}
				stop()
			})
		})
	}
}

// countReleases counts the rows that are released.
func (b *testBundle) countReleases() *atomic.Int64 {
	var released atomic.Int64
	b.store.Before(func(_ context.Context, method string, request any) error {
		if claims, ok := request.([]waybill.Message); ok && method == "Release" {
			released.Add(int64(len(claims)))
		}
		return nil
	})
	return &released
}

// TestReceiverWithoutOthersUsesAllSlots, even if its runs are long. One is spare for an idle receiver.
func TestReceiverWithoutOthersUsesAllSlots(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		other bool // is declared, and has no deliveries
		want  int
	}{{"a single receiver", false, 10}, {"others without deliveries", true, 9}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				slow := destination{takes: always(20 * time.Second)}
				reg := waybill.NewRegistry("shop")
				reg.Add(waybill.Receiver{Key: "slow", Event: "parcel.sent", Run: slow.run})
				if c.other {
					reg.Add(waybill.Receiver{Key: "other", Event: "parcel.lost", Run: succeed})
				}
				b := setupWith(t, reg)
				stop := b.runAll(1)
				b.fire(200)
				time.Sleep(time.Second / 2)
				for second := range 120 {
					if now, _, _ := slow.counts(); now != c.want {
						t.Errorf("%d runs in second %d, want %d", now, second, c.want)
					}
					time.Sleep(time.Second)
				}
				b.log.Want(t, 0, "level=WARN")
				stop()
			})
		})
	}
}

// TestOneSlotServesAllReceivers: no slot is spare.
func TestOneSlotServesAllReceivers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow, fast := destination{takes: always(10 * time.Second)}, destination{takes: always(time.Millisecond)}
		b := setup(t, receiver("slow", slow.run), receiver("fast", fast.run))
		b.config.Slots = 1
		stop := b.runAll(1)
		b.fire(10)
		time.Sleep(3 * time.Minute)
		stop()
		b.wantSucceeded(20)
	})
}

// TestReceiverThatNeverReturnsLeavesSlots: its runs count when their leases are over, even
// if no other receiver has had deliveries for a while. No relay runs, because it would send the expired rows
// again, and the last delivery would wait behind them for a random time.
func TestReceiverThatNeverReturnsLeavesSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		var stuck atomic.Int64
		fast := destination{takes: always(time.Millisecond)}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "stuck", Event: "parcel.sent", Options: waybill.Options{Lease: 30 * time.Second},
			Run: func(context.Context, *waybill.Delivery) error {
				stuck.Add(1)
				<-hold
				return nil
			},
		})
		reg.Add(waybill.Receiver{Key: "fast", Event: "parcel.lost", Run: fast.run})
		b := setupWith(t, reg)
		b.start()
		for range 10 { // one for each slot, and nothing else
			b.enqueue(1)
			time.Sleep(time.Minute)
		}
		if stuck.Load() != 9 {
			t.Errorf("%d runs that never return hold a slot, want 9 of 10", stuck.Load())
		}
		b.store.FireAll(t.Context(), waybill.Event{Name: "parcel.lost", Payload: []byte(`{}`)})
		b.queue.Enqueue(t.Context(), "", b.claimDue(store.ClaimRequest{})) // with the row that got no slot
		time.Sleep(time.Second)
		if _, ran := fast.longest(); ran != 1 {
			t.Error("receivers that never return hold all slots")
		}
		close(hold)
		b.stop()
	})
}

// TestWaitForAShareUsesNoLease: the run would otherwise have too little time, and fail.
func TestWaitForAShareUsesNoLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs := destination{takes: always(700 * time.Millisecond)}
		b := setup(t, receiver("a", runs.run, waybill.Options{Lease: time.Second}), receiver("b", succeed))
		stop := b.runAll(1)
		b.fire(30)
		time.Sleep(time.Minute)
		stop()
		b.wantSucceeded(60)
		if _, _, runs := runs.counts(); runs != 30 {
			t.Errorf("%d runs of 30 deliveries", runs)
		}
	})
}

// TestStopReleasesWhatWaitsForAShare at once, and pauses no receiver for it.
func TestStopReleasesWhatWaitsForAShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs := destination{takes: always(3 * time.Second)}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "a", Event: "parcel.sent", Run: runs.run})
		reg.Add(waybill.Receiver{Key: "b", Event: "parcel.lost", Run: succeed})
		b := setupWith(t, reg)
		messages := b.enqueue(10)
		b.start()
		time.Sleep(time.Second)
		b.cancel()
		time.Sleep(100 * time.Millisecond)
		released := 0
		for _, message := range messages {
			if row := b.row(message.DeliveryID); row.Status == "pending" {
				b.wantReleased(message.DeliveryID, 0)
				released++
			}
		}
		if pauses, err := b.store.Pauses(t.Context()); released != 1 || len(pauses) > 0 || err != nil {
			t.Errorf("%d rows were released, want the one that waited; pauses %+v, %v", released, pauses, err)
		}
		b.stop()
		b.wantSucceeded(9)
	})
}

// TestDeliverOfAProgramRunsEverything: with "bridge relay --once", a row that is released
// would stay behind.
func TestDeliverOfAProgramRunsEverything(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := destination{takes: always(20 * time.Second)}
		b := setup(t, receiver("slow", slow.run), receiver("fast", succeed))
		b.config.Backend = nil
		b.start()
		for range 3 {
			b.deliver(t.Context(), b.claim(8)...)
		}
		b.stop()
		b.wantSucceeded(48)
	})
}

// The program's own calls of Deliver always wait in line, just like the messages of an adapter that fetches ahead.
func TestCallsOfDeliverLeaveALaneItsPart(t *testing.T) {
	t.Parallel()
	for _, length := range []time.Duration{2 * time.Second, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			handed, queued := destination{takes: always(length)}, destination{takes: always(time.Minute)}
			var messages []waybill.Message
			b := setup(t, receiver("works", func(ctx context.Context, d *waybill.Delivery) error {
				if d.ID <= messages[len(messages)-1].DeliveryID {
					return handed.run(ctx, d)
				}
				return queued.run(ctx, d)
			}))
			queue := local.New()
			b.config.Backend, b.config.Drain = queue, time.Millisecond
			b.start()
			messages = b.claim(2000)
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			for own := range slices.Chunk(messages, 100) {
				all.Go(func() {
					for i := 0; i < len(own) && ctx.Err() == nil; i++ {
						_ = b.Deliver(ctx, own[i])
					}
				})
			}
			time.Sleep(time.Second)
			b.fire(10)
			r, err := relay.New(relay.Config{Store: b.store, Backend: queue, Logger: b.config.Logger})
			if err != nil {
				t.Fatal(err)
			}
			all.Go(func() { _ = r.Run(ctx) })
			time.Sleep(8 * time.Second)
			if now, _, _ := queued.counts(); now != 5 {
				t.Errorf("beside runs of %s, the lane has %d of 10 slots, want 5", length, now)
			}
			stop()
			b.stop()
			all.Wait()
		})
	}
}
