package worker_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

// transactional returns a receiver that runs in a transaction of the store.
func transactional(key string, run func(ctx context.Context, tx *memstore.Tx) error, options ...waybill.Options) waybill.Receiver {
	return waybill.Receiver{
		Key: key, TxType: memstore.TxType, Options: append(options, waybill.Options{})[0],
		RunTx: func(ctx context.Context, tx any, _ *waybill.Delivery) error { return run(ctx, tx.(*memstore.Tx)) },
	}
}

// TestContextOfARunEnds with the lease, the timeout or the worker, and says which it was.
func TestContextOfARunEnds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		options waybill.Options
		after   time.Duration
		cause   error
	}{
		{"lease", waybill.Options{Lease: time.Minute}, 55 * time.Second, waybill.ErrLeaseLost},
		{"short lease", waybill.Options{Lease: 10 * time.Second}, 9 * time.Second, waybill.ErrLeaseLost},
		{"timeout", waybill.Options{Lease: time.Minute, Timeout: 10 * time.Second}, 10 * time.Second, waybill.ErrTimeout},
		{"timeout beyond the lease", waybill.Options{Lease: time.Minute, Timeout: 10 * time.Minute}, 10 * time.Minute, waybill.ErrTimeout},
		{"stop", waybill.Options{Lease: time.Hour}, 30*time.Minute + 5*time.Second, waybill.ErrStopping},
	} {
		for _, inTransaction := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, in a transaction: %t", c.name, inTransaction), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					var end untilEnd
					declared := receiver("a", end.run, c.options)
					if inTransaction {
						declared = transactional("a", func(ctx context.Context, _ *memstore.Tx) error { return end.run(ctx, nil) }, c.options)
					}
					b := setup(t, declared)
					b.config.Drain = 5 * time.Second
					messages := b.enqueue(1)
					b.start()
					time.Sleep(30 * time.Minute)
					b.stop()
					if end.after.Round(time.Second) != c.after || !errors.Is(end.cause, c.cause) {
						t.Errorf("the run ended after %s because of %v, want %s and %v", end.after, end.cause, c.after, c.cause)
					}
					if c.cause == waybill.ErrStopping {
						b.wantReleased(messages[0].DeliveryID, 0)
						return
					}
					// No other worker has claimed the row, so the outcome counts.
					if d := b.wantDelivery(messages[0].DeliveryID, waybill.Pending, 1); !strings.Contains(d.LastError, c.cause.Error()) {
						t.Errorf("last error %q, want the cause %v in it", d.LastError, c.cause)
					}
				})
			})
		}
	}
}

func TestLeaseIsExtendedWhileTheRunGoesOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", func(ctx context.Context, _ *waybill.Delivery) error {
			time.Sleep(95 * time.Second)
			return ctx.Err()
		}, waybill.Options{Lease: 30 * time.Second, Timeout: 5 * time.Minute}))
		b.enqueue(1)
		b.start()
		for range 9 {
			time.Sleep(10 * time.Second)
			if again := b.claimDue(store.ClaimRequest{Expired: true}); len(again) > 0 {
				t.Fatal("the row could be claimed while its run went on")
			}
		}
		time.Sleep(10 * time.Second)
		b.stop()
		b.wantSucceeded(1)
		if len(b.extended) != 9 {
			t.Errorf("%d extensions in 95s, want one every 10s", len(b.extended))
		}
	})
}

func TestRunEndsIfItsLeaseCannotBeExtended(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		extra func(b *testBundle)
		after time.Duration
		lost  int
	}{
		{"refused calls", func(b *testBundle) { b.fail("Extend", refuse) }, 47 * time.Second, 0},
		{"hanging calls", func(b *testBundle) { b.fail("Extend", hang) }, 47 * time.Second, 0},
		{"another claim", func(b *testBundle) { b.reclaim() }, 30 * time.Second, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var end untilEnd
				b := setup(t, receiver("a", end.run, waybill.Options{Lease: 30 * time.Second, Timeout: time.Hour}))
				messages := b.enqueue(1)
				b.start()
				time.Sleep(25 * time.Second) // after extensions at 10s and 20s
				c.extra(b)
				time.Sleep(time.Minute)
				b.stop()
				if end.after.Round(time.Second) != c.after || !errors.Is(end.cause, waybill.ErrLeaseLost) {
					t.Errorf("the run ended after %s because of %v, want %s and a lost lease", end.after, end.cause, c.after)
				}
				if b.lost != c.lost || len(b.acks) != 1-c.lost {
					t.Errorf("%d outcomes lost and %d recorded, want %d lost", b.lost, len(b.acks), c.lost)
				}
				if c.lost == 0 {
					b.wantDelivery(messages[0].DeliveryID, waybill.Pending, 0) // it has used no attempt
				}
				if len(b.log.Lines("level=WARN", "delivery_id=2", "lease")) == 0 {
					t.Error("nothing about the lease was logged")
				}
			})
		})
	}
}

// TestContextOfARunCarries what receivers read from it.
func TestContextOfARunCarries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type key struct{}
		var b *testBundle
		check := func(ctx context.Context, d *waybill.Delivery) {
			if waybill.DeliveryFrom(ctx) != d || d.Attempt != 1 || d.ClaimedBy != b.ID() || string(d.Event.Payload) != `{"n":1}` {
				t.Errorf("delivery %+v, and %+v in the context", d, waybill.DeliveryFrom(ctx))
			}
			if ctx.Value(key{}) != "from the middleware" {
				t.Error("the context is not that of the middleware")
			}
			waybill.LoggerFrom(ctx).Info("working")
		}
		b = setup(t, receiver("a", func(ctx context.Context, d *waybill.Delivery) error {
			check(ctx, d)
			if store.From(ctx) != b.config.Store {
				t.Error("the context has another store")
			}
			return nil
		}), transactional("b", func(ctx context.Context, _ *memstore.Tx) error {
			check(ctx, waybill.DeliveryFrom(ctx))
			_, err := store.From(ctx).FireAll(ctx, waybill.Event{Name: "stock.changed", Payload: []byte(`{"n":1}`)})
			return errors.Join(err, errors.New("sold out")) // rolls back the event
		}))
		b.config.Middleware = []worker.Middleware{func(next handler) handler {
			return func(ctx context.Context, d *waybill.Delivery) error {
				return next(context.WithValue(ctx, key{}, "from the middleware"), d)
			}
		}}
		b.enqueue(1)
		b.start()
		time.Sleep(time.Second)
		b.stop()
		b.log.Want(t, 1, "working", "worker="+b.ID(), "delivery_id=2", "receiver=a", "attempt=1", "event=parcel.sent")
		if events, err := b.store.Events(t.Context(), store.EventFilter{}); err != nil || len(events) != 1 {
			t.Errorf("%d events, %v, want only the first: the other was fired in a transaction that was rolled back", len(events), err)
		}
	})
}

type handler = func(context.Context, *waybill.Delivery) error

type typedError struct{ text string }

func (e *typedError) Error() string { return e.text }

// TestMiddlewareDecidesTheOutcome even with a run that panics or ends its goroutine.
func TestMiddlewareDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	soldOut := errors.New("sold out")
	fail := func(context.Context, *waybill.Delivery) error { return soldOut }
	for _, c := range []struct {
		name       string
		receiver   handler
		middleware func(ctx context.Context, d *waybill.Delivery, next handler) error
		status     waybill.Status
		lastError  string
	}{
		{"sees the error itself", fail, func(ctx context.Context, d *waybill.Delivery, next handler) error {
			if err := next(ctx, d); err != soldOut {
				return fmt.Errorf("saw %w", err)
			}
			return waybill.Permanent(errors.New("no more orders"))
		}, waybill.Failed, "no more orders"},
		{"turns a failure into a success", fail, func(ctx context.Context, d *waybill.Delivery, next handler) error {
			next(ctx, d)
			return nil
		}, waybill.Succeeded, ""},
		{"does not call the receiver", succeed, func(context.Context, *waybill.Delivery, handler) error {
			return errors.New("not today")
		}, waybill.Pending, "not today"},
		{"panics", succeed, func(context.Context, *waybill.Delivery, handler) error { panic("dropped it") }, waybill.Pending, "panic: dropped it\ngoroutine "},
		{"sees a panic as an error", func(context.Context, *waybill.Delivery) error { panic(soldOut) },
			func(ctx context.Context, d *waybill.Delivery, next handler) error {
				if err := next(ctx, d); !errors.Is(err, soldOut) {
					return fmt.Errorf("saw %w", err)
				}
				return errors.New("saw the panic")
			}, waybill.Pending, "saw the panic"},
		{"returns a nil pointer as an error", succeed, func(context.Context, *waybill.Delivery, handler) error {
			return (*typedError)(nil)
		}, waybill.Pending, "panic: "},
		{"ends its goroutine", succeed, func(context.Context, *waybill.Delivery, handler) error { runtime.Goexit(); return nil },
			waybill.Pending, "ended its goroutine with runtime.Goexit"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var order []string
				b := setup(t, receiver("a", c.receiver))
				b.config.Slots = 1
				b.config.Middleware = []worker.Middleware{
					func(next handler) handler {
						return func(ctx context.Context, d *waybill.Delivery) error {
							order = append(order, "begin")
							defer func() { order = append(order, "end") }()
							return next(ctx, d)
						}
					},
					func(next handler) handler {
						return func(ctx context.Context, d *waybill.Delivery) error { return c.middleware(ctx, d, next) }
					},
				}
				messages := b.enqueue(2) // the second run needs the slot of the first
				b.start()
				time.Sleep(time.Second)
				b.stop()
				for _, message := range messages {
					if d := b.wantDelivery(message.DeliveryID, c.status, 1); !strings.HasPrefix(d.LastError, c.lastError) && !strings.Contains(d.LastError, "Goexit") {
						t.Errorf("last error %q, want %q", d.LastError, c.lastError)
					}
				}
				if !slices.Equal(order, []string{"begin", "end", "begin", "end"}) {
					t.Errorf("the outer middleware did %v", order)
				}
			})
		})
	}
}

// refusal is an error of a database server with its SQLSTATE.
type refusal string

func (r refusal) Error() string    { return "refused with code " + string(r) }
func (r refusal) SQLState() string { return string(r) }

// TestTransactionalReceiver: its work and its success are one commit.
func TestTransactionalReceiver(t *testing.T) {
	t.Parallel()
	down := func(b *testBundle, phase func(memstore.Hook), failing string, err error) {
		phase(func(_ context.Context, method string, _ any) error {
			if method != failing {
				return nil
			}
			phase(nil)
			return err
		})
	}
	for _, c := range []struct {
		name      string
		run       func(b *testBundle) error
		fault     func(b *testBundle)
		status    waybill.Status
		attempts  int
		committed bool // what the receiver wrote
		lastError string
	}{
		{name: "success", status: waybill.Succeeded, attempts: 1, committed: true},
		{name: "error", run: func(*testBundle) error { return errors.New("sold out") }, status: waybill.Failed, attempts: 1, lastError: "sold out"},
		{name: "permanent error", run: func(*testBundle) error { return waybill.Permanent(errors.New("unknown")) },
			status: waybill.Failed, attempts: 1, lastError: "unknown"},
		{name: "panic", run: func(*testBundle) error { panic("dropped it") }, status: waybill.Failed, attempts: 1, lastError: "panic: dropped it"},
		{name: "goroutine ended", run: func(*testBundle) error { runtime.Goexit(); return nil }, status: waybill.Failed, attempts: 1, lastError: "the receiver ended"},
		// The database failed, and not the receiver, so these are no attempts.
		{name: "recording fails", fault: func(b *testBundle) { down(b, b.store.Before, "Ack", errDown) }, status: waybill.Pending, lastError: "Ack: " + errDown.Error()},
		{name: "commit fails", fault: func(b *testBundle) { down(b, b.store.Before, "Commit", errDown) }, status: waybill.Pending, lastError: "Commit: " + errDown.Error()},
		{name: "server stops", fault: func(b *testBundle) { down(b, b.store.Before, "Commit", refusal("57P01")) }, status: waybill.Pending, lastError: "Commit: "},
		// The database refuses what the receiver wrote.
		{name: "commit violates a constraint", fault: func(b *testBundle) { down(b, b.store.Before, "Commit", refusal("23503")) },
			status: waybill.Failed, attempts: 1, lastError: "Commit: "},
		{name: "commit succeeds without an answer", fault: func(b *testBundle) { down(b, b.store.After, "Commit", errDown) }, status: waybill.Succeeded, attempts: 1, committed: true},
		{name: "claim is lost", run: func(b *testBundle) error { b.reclaim(); return nil }, status: waybill.Queued},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var b *testBundle
				b = setup(t, transactional("stock", func(ctx context.Context, tx *memstore.Tx) error {
					if _, err := tx.FireAll(ctx, waybill.Event{Name: "stock.changed", Payload: []byte(`{}`)}); err != nil {
						return err
					}
					if c.run == nil {
						return nil
					}
					return c.run(b)
				}, waybill.Options{MaxAttempts: 1}))
				b.config.Backend = nil
				messages := b.claim(1)
				if c.fault != nil {
					c.fault(b)
				}
				b.start()
				b.deliver(t.Context(), messages...)
				b.stop()
				if d := b.wantDelivery(messages[0].DeliveryID, c.status, c.attempts); !strings.HasPrefix(d.LastError, c.lastError) {
					t.Errorf("last error %q, want %q", d.LastError, c.lastError)
				}
				events, err := b.store.Events(t.Context(), store.EventFilter{Name: "stock.changed"})
				if err != nil || len(events) == 1 != c.committed {
					t.Errorf("%d events of the receiver, %v; want its work committed: %t", len(events), err, c.committed)
				}
				if pauses, err := b.store.Pauses(t.Context()); err != nil || len(pauses) > 0 {
					t.Errorf("pauses %+v, %v", pauses, err)
				}
				if wantLost := c.status == waybill.Queued; b.lost == 1 != wantLost || len(b.acks) == 1 == wantLost {
					t.Errorf("%d outcomes lost and %d recorded", b.lost, len(b.acks))
				}
			})
		})
	}
}

// TestTransactionThatDoesNotBeginIsNoAttempt because the receiver did not run.
func TestTransactionThatDoesNotBeginIsNoAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, transactional("stock", func(context.Context, *memstore.Tx) error { t.Error("the receiver ran"); return nil }))
		b.fail("Transaction", refuse)
		messages := b.claim(1)
		b.start()
		b.deliver(t.Context(), messages...)
		b.stop()
		b.wantDelivery(messages[0].DeliveryID, waybill.Pending, 0)
		if row := b.row(messages[0].DeliveryID); row.Starts != 0 || time.Until(row.AvailableAt) > 10*time.Second {
			t.Errorf("row %+v, want no run counted and the next one within 10s", row)
		}
		b.log.Want(t, 1, "level=WARN", "delivery deferred", errDown.Error())
	})
}

// TestShortLockDoesNotUndoATransaction: the lease's own extension can lock the row for a
// moment.
func TestShortLockDoesNotUndoATransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs := 0
		var b *testBundle
		b = setup(t, transactional("stock", func(ctx context.Context, _ *memstore.Tx) error {
			runs++
			go b.lock(waybill.DeliveryFrom(ctx).Claim(), 500*time.Millisecond)
			synctest.Wait()
			return nil
		}))
		b.start()
		b.deliver(t.Context(), b.claim(1)...)
		b.stop()
		b.wantSucceeded(1)
		if runs != 1 {
			t.Errorf("%d runs, want 1", runs)
		}
	})
}

// TestTransactionCommitsAfterItsContextEnded: a receiver that returned nil has succeeded.
func TestTransactionCommitsAfterItsContextEnded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, transactional("stock", func(ctx context.Context, _ *memstore.Tx) error { <-ctx.Done(); return nil },
			waybill.Options{Timeout: time.Second}))
		b.start()
		b.deliver(t.Context(), b.claim(1)...)
		b.stop()
		b.wantSucceeded(1)
	})
}

func TestDefaultLeaseShortensNoTimeout(t *testing.T) {
	t.Parallel()
	for declared, want := range map[time.Duration]time.Duration{0: 300, 30: 30, 78: 78, 80: 80, 600: 600} {
		for _, lease := range []time.Duration{0, 80 * time.Second, 5 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				var end untilEnd
				b := setup(t, receiver("a", end.run, waybill.Options{Timeout: declared * time.Second}))
				if lease > 0 {
					b.store.Info().Registry.SetDefaultLease(lease)
				}
				b.enqueue(1)
				b.start()
				time.Sleep((want + 1) * time.Second)
				b.stop()
				if end.after != want*time.Second || !errors.Is(end.cause, waybill.ErrTimeout) {
					t.Errorf("lease %s: a timeout of %d s has ended the run after %s, because of %v", lease, declared, end.after, end.cause)
				}
			})
		}
	}
}
