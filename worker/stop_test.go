package worker_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/hint"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// untilEnd is a receiver that runs until its context ends.
type untilEnd struct {
	after time.Duration
	cause error
}

func (u *untilEnd) run(ctx context.Context, _ *waybill.Delivery) error {
	began := time.Now()
	<-ctx.Done()
	u.after, u.cause = time.Since(began), context.Cause(ctx)
	return ctx.Err()
}

// Package execreceiver needs the channel, because the context of a run lasts until the end of the drain.
func TestRunSeesTheStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("waits", func(ctx context.Context, _ *waybill.Delivery) error {
			stopping := hint.From(ctx).Stopping
			select {
			case <-stopping:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}))
		b.enqueue(1)
		b.start()
		time.Sleep(time.Second)
		b.stop()
		b.wantSucceeded(1)
	})
}

func TestStopWaitsForReceivers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(10*time.Second)))
		b.config.Slots = 3
		messages := b.enqueue(5)
		b.start()
		time.Sleep(time.Second)
		began := time.Now()
		b.stop()
		if took := time.Since(began).Round(time.Second); took != 9*time.Second {
			t.Errorf("the stop took %s, want the 9s that the receivers needed", took)
		}
		b.wantSucceeded(3)
		for _, message := range messages[3:] {
			b.wantDelivery(message.DeliveryID, waybill.Queued, 0)
		}
	})
}

func TestIdleWorkerStopsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t)
		b.start()
		time.Sleep(time.Second)
		began := time.Now()
		b.stop()
		if took := time.Since(began); took != 0 {
			t.Errorf("the stop took %s", took)
		}
	})
}

func TestReceiversAreCancelledAfterTheDrain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var end untilEnd
		b := setup(t, receiver("a", end.run, waybill.Options{Lease: time.Hour}), receiver("finishes", func(ctx context.Context, _ *waybill.Delivery) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			return nil
		}, waybill.Options{Lease: time.Hour}))
		b.config.Drain = 5 * time.Second
		messages := b.enqueue(1)
		b.start()
		time.Sleep(time.Minute)
		began := time.Now()
		b.stop()
		if took := time.Since(began).Round(time.Second); took != 6*time.Second {
			t.Errorf("the stop took %s, want the drain of 5s and the second until the receiver returned", took)
		}
		if !errors.Is(end.cause, waybill.ErrStopping) {
			t.Errorf("the cause of the cancelled context is %v", end.cause)
		}
		b.wantReleased(messages[0].DeliveryID, 0)
		b.wantDelivery(messages[1].DeliveryID, waybill.Succeeded, 1) // nil is a success, even after the cancel
		b.log.Want(t, 0, "level=WARN")
		b.log.Want(t, 1, "level=INFO", "run cancelled by the stop, row released", "delivery_id=2", "receiver=a")
	})
}

// TestMessagesWithoutASlotAreReleased when the worker stops, their context ends or they have
// waited for 10 s, so that another worker can have them.
func TestMessagesWithoutASlotAreReleased(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"worker stops", "context ends", "wait is long"} {
		synctest.Test(t, func(t *testing.T) {
			var g gauge
			b := setup(t, receiver("a", g.run(25*time.Second)))
			b.config.Slots = 1
			messages := b.claim(5)
			b.start()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go b.Deliver(ctx, messages[0])
			time.Sleep(time.Second)
			waiting := make(chan []error)
			go func() { waiting <- b.deliver(ctx, messages[1:4]...) }()
			synctest.Wait()
			switch end {
			case "worker stops":
				b.cancel()
			case "context ends":
				cancel()
			}
			errs := append(<-waiting, b.Deliver(ctx, messages[4])) // one more comes after the end
			for i, err := range errs {
				if err != nil {
					t.Errorf("message %d: %v", i+1, err)
				}
				b.wantReleased(messages[i+1].DeliveryID, 0)
			}
			b.stop()
			b.wantDelivery(messages[0].DeliveryID, waybill.Succeeded, 1)
			if g.runs.Load() != 1 {
				t.Errorf("%d runs, want 1", g.runs.Load())
			}
		})
	}
}

// TestDeliverDuringTheStop delivers from many goroutines while the worker stops. Each
// message runs, is released or gets an error, and Run returns.
func TestDeliverDuringTheStop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for round := range 8 {
			var g gauge
			b := setup(t, receiver("a", g.run(100*time.Microsecond)))
			b.config.Backend, b.config.Slots = nil, 4
			messages := b.claim(300)
			b.start()
			var all sync.WaitGroup
			var next, answered, refused atomic.Int64
			for range 16 {
				all.Go(func() {
					for i := next.Add(1); i <= int64(len(messages)); i = next.Add(1) {
						if err := b.Deliver(context.Background(), messages[i-1]); err != nil {
							refused.Add(1)
						}
						if answered.Add(1) == int64(50+20*round) {
							b.cancel()
						}
					}
				})
			}
			if err := <-b.done; err != nil {
				t.Errorf("Run returned %v", err)
			}
			all.Wait()
			released, untouched := 0, 0
			for _, row := range b.store.Rows() {
				switch {
				case row.Starts != 0:
					t.Errorf("row %+v has neither an outcome nor a release", row)
				case row.Status == "pending":
					released++
				default:
					untouched++
				}
			}
			b.wantSucceeded(len(messages) - released - untouched)
			if untouched != int(refused.Load()) {
				t.Errorf("%d rows are untouched and %d messages got an error", untouched, refused.Load())
			}
		}
	})
}

func TestReceiverThatIgnoresItsContextIsLeftBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { <-hold; return nil }))
		b.config.Drain = 5 * time.Second
		messages := b.enqueue(2)
		b.start()
		time.Sleep(time.Second)
		began := time.Now()
		b.cancel()
		err := <-b.done
		if took := time.Since(began).Round(100 * time.Millisecond); took != 7*time.Second {
			t.Errorf("Run returned after %s, want the drain of 5s, 2s for the receivers, and the release", took)
		}
		if err == nil || !strings.Contains(err.Error(), "2 receivers did not return") {
			t.Errorf("Run returned %v, want an error with the number of receivers", err)
		}
		b.wantReleased(messages[0].DeliveryID, 10*time.Second)
		b.log.Want(t, 2, "level=WARN", "receiver is still running after its context has ended", "receiver=a")
		time.Sleep(time.Minute)
		close(hold)
		synctest.Wait()
		time.Sleep(time.Second)
		b.wantSucceeded(0) // this store can't give a released row back to its run
	})
}

// The row of the worker stays, so that the status names the run and an operator can free it.
func TestWorkerThatCannotReleaseARunLooksKilled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { <-hold; return nil }))
		b.fail("Release", refuse)
		b.enqueue(1)
		b.start()
		time.Sleep(time.Second)
		b.cancel()
		if err := <-b.done; err == nil || !strings.Contains(err.Error(), "when their leases end") {
			t.Errorf("Run returned %v", err)
		}
		if processes, err := b.store.Processes(t.Context()); err != nil || len(processes) != 1 {
			t.Errorf("processes %+v, %v, want the worker", processes, err)
		}
		close(hold)
		time.Sleep(time.Second)
	})
}

func TestStopWaitsOutAShortLockOnACancelledRun(t *testing.T) {
	t.Parallel()
	for _, returns := range []error{nil, context.Canceled} {
		synctest.Test(t, func(t *testing.T) {
			var b *testBundle
			b = setup(t, receiver("a", func(ctx context.Context, d *waybill.Delivery) error {
				<-ctx.Done()
				go b.lock(d.Claim(), 500*time.Millisecond)
				time.Sleep(time.Millisecond)
				return returns
			}))
			messages := b.enqueue(1)
			b.start()
			time.Sleep(time.Second)
			b.stop()
			time.Sleep(time.Second)
			if returns == nil {
				b.wantSucceeded(1)
			} else {
				b.wantReleased(messages[0].DeliveryID, 0)
			}
		})
	}
}

// A database that does not answer is not the worker's fault, so its stop is a success.
func TestStopDuringAHangingCommit(t *testing.T) {
	t.Parallel()
	for _, hangs := range []time.Duration{7 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			b := setup(t, transactional("a", func(ctx context.Context, _ *memstore.Tx) error { <-ctx.Done(); return nil },
				waybill.Options{Lease: time.Hour}))
			b.fail("Commit", func(context.Context) error { time.Sleep(hangs); return errDown })
			b.config.Drain = 5 * time.Second
			b.enqueue(1)
			b.start()
			time.Sleep(time.Second)
			began := time.Now()
			b.stop()
			if took := time.Since(began); took > b.config.Drain+10*time.Second {
				t.Errorf("the stop took %s, want the drain and at most 10s", took)
			}
			if len(b.log.Lines("level=WARN"))+len(b.log.Lines("level=ERROR")) == 0 {
				t.Error("nothing was logged")
			}
			time.Sleep(hangs)
		})
	}
}

func TestStopDuringAnOutageIsLimited(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		method   string // every method if empty
		outage   func(context.Context) error
		messages int
		limit    time.Duration
	}{
		{"everything is refused", "", refuse, 10, 0},
		{"takes hang", "Take", hang, 10, 5 * time.Second},
		{"acks are refused", "Ack", refuse, 10, 5 * time.Second},
		{"acks hang", "Ack", hang, 10, 8 * time.Second},
		{"many acks hang", "Ack", hang, 400, 8 * time.Second},
		{"everything hangs", "", hang, 10, 9 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, receiver("a", succeed))
				b.config.Drain = 5 * time.Second
				messages := b.enqueue(c.messages)
				b.store.Before(func(ctx context.Context, method string, _ any) error {
					if method == c.method || c.method == "" {
						return c.outage(ctx)
					}
					return nil
				})
				b.start()
				time.Sleep(time.Minute)
				began := time.Now()
				b.stop()
				if took := time.Since(began).Round(100 * time.Millisecond); took > c.limit {
					t.Errorf("the stop took %s, want at most %s", took, c.limit)
				}
				b.store.Before(nil)
				if c.method == "Ack" {
					b.log.Want(t, min(c.messages, 210), "level=ERROR", "outcome not recorded, the delivery runs again after its lease")
					return
				}
				for _, message := range messages {
					b.wantDelivery(message.DeliveryID, waybill.Queued, 0)
				}
			})
		})
	}
}

func TestCancelledRunsThatCannotBeReleasedAreLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var end untilEnd
		b := setup(t, receiver("a", end.run, waybill.Options{Lease: time.Hour}))
		b.config.Drain, b.config.Slots = time.Second, 1
		messages := b.claim(2)
		b.fail("Release", refuse)
		b.start()
		go b.Deliver(t.Context(), messages[0])
		time.Sleep(time.Second)
		b.cancel()
		if err := b.Deliver(t.Context(), messages[1]); !errors.Is(err, errDown) {
			t.Errorf("Deliver returned %v, want the store's error, because the message may be delivered again", err)
		}
		b.stop()
		b.log.Want(t, 1, "level=WARN", "row not released, it waits for its lease", "receiver=a", errDown.Error())
		if again := b.claimDue(store.ClaimRequest{Expired: true}); len(again) != 0 {
			t.Errorf("rows %v can be claimed before their lease has expired", again)
		}
	})
}
