package worker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/memstore"
	"github.com/waybill-go/waybill/store"
)

// asked is an error of another package that asks for a wait.
type asked struct {
	wait     time.Duration
	deferred bool
}

func (asked) Error() string                  { return "asked" }
func (a asked) Retry() (time.Duration, bool) { return a.wait, a.deferred }

// TestErrorOfARunDecidesTheNextAttempt checks what the row has after each kind of error.
func TestErrorOfARunDecidesTheNextAttempt(t *testing.T) {
	t.Parallel()
	failure := errors.New("no such\x00address")
	for _, c := range []struct {
		name          string
		returns       error
		options       waybill.Options
		deferredSince time.Duration // how long the delivery has been deferred before
		status        waybill.Status
		attempts      int
		wait          [2]time.Duration // shortest and longest
		lastError     string
		log           string
	}{
		{name: "nil", status: waybill.Succeeded, attempts: 1, log: "delivery succeeded"},
		{name: "error", returns: failure, status: waybill.Pending, attempts: 1, wait: [2]time.Duration{2 * time.Second, 3 * time.Second},
			lastError: "no such\uFFFDaddress", log: "attempt failed"},
		{name: "error at the last attempt", returns: failure, options: waybill.Options{MaxAttempts: 1}, status: waybill.Failed, attempts: 1,
			lastError: "no such", log: "delivery failed for good"},
		{name: "permanent", returns: fmt.Errorf("order 7: %w", waybill.Permanent(failure)), status: waybill.Failed, attempts: 1,
			lastError: "order 7: no such", log: "delivery failed for good"},
		{name: "retry after", returns: fmt.Errorf("closed: %w", waybill.RetryAfter(90*time.Second)), status: waybill.Pending, attempts: 1,
			wait: [2]time.Duration{90 * time.Second, 90 * time.Second}, lastError: "closed: retry after 1m30s", log: "attempt failed"},
		{name: "retry after more than a day", returns: waybill.RetryAfter(1000 * time.Hour), status: waybill.Pending, attempts: 1,
			wait: [2]time.Duration{24 * time.Hour, 24 * time.Hour}, lastError: "retry after 1000h0m0s", log: "attempt failed"},
		{name: "retry after at the last attempt", returns: waybill.RetryAfter(time.Second), options: waybill.Options{MaxAttempts: 1},
			status: waybill.Failed, attempts: 1, log: "delivery failed for good"},
		{name: "permanent deferral", returns: waybill.Permanent(waybill.Defer(time.Minute)), status: waybill.Failed, attempts: 1, log: "delivery failed for good"},
		{name: "defer without a wait", returns: asked{deferred: true}, status: waybill.Pending, attempts: 1, lastError: "asked", log: "attempt failed"},
		{name: "defer", returns: waybill.Defer(40 * time.Second), status: waybill.Pending, attempts: 0,
			wait: [2]time.Duration{40 * time.Second, 80 * time.Second}, lastError: "deferred for 40s", log: "delivery deferred"},
		{name: "defer at the last attempt", returns: waybill.Defer(40 * time.Second), options: waybill.Options{MaxAttempts: 1}, status: waybill.Pending,
			attempts: 0, wait: [2]time.Duration{40 * time.Second, 80 * time.Second}, log: "delivery deferred"},
		{name: "defer for less than the limit", returns: waybill.Defer(time.Minute), deferredSince: 50 * time.Second, options: waybill.Options{GiveUpAfter: time.Minute}, status: waybill.Pending,
			attempts: 0, wait: [2]time.Duration{time.Minute, 2 * time.Minute}, log: "delivery deferred"},
		{name: "defer for more than the limit", returns: waybill.Defer(time.Minute), deferredSince: 70 * time.Second, options: waybill.Options{GiveUpAfter: time.Minute}, status: waybill.Pending,
			attempts: 1, wait: [2]time.Duration{time.Minute, 2 * time.Minute}, log: "delivery deferred for too long, so the attempt counts"},
		{name: "defer for more than the limit at the last attempt", returns: waybill.Defer(time.Minute), deferredSince: 70 * time.Second,
			options: waybill.Options{MaxAttempts: 1, GiveUpAfter: time.Minute}, status: waybill.Failed, attempts: 1, log: "delivery failed for good"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				first := c.deferredSince > 0
				lines := 1
				b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error {
					if first {
						first = false
						return waybill.Defer(time.Second)
					}
					return c.returns
				}, c.options))
				b.start()
				messages := b.claim(1)
				if c.deferredSince > 0 {
					if c.status == waybill.Pending && c.attempts == 0 {
						lines++ // of the first deferral
					}
					b.deliver(t.Context(), messages...)
					time.Sleep(c.deferredSince)
					messages = b.claimDue(store.ClaimRequest{})
				}
				b.deliver(t.Context(), messages...)
				ended := time.Now()
				time.Sleep(10 * time.Millisecond)
				b.stop()
				d := b.wantDelivery(messages[0].DeliveryID, c.status, c.attempts)
				if wait := d.AvailableAt.Sub(ended).Round(100 * time.Millisecond); c.status == waybill.Pending && (wait < c.wait[0] || wait > c.wait[1]) {
					t.Errorf("the next attempt is in %s, want %s to %s", wait, c.wait[0], c.wait[1])
				}
				if !strings.HasPrefix(d.LastError, c.lastError) {
					t.Errorf("last error %q, want %q", d.LastError, c.lastError)
				}
				b.log.Want(t, lines, c.log, "delivery_id=2", "receiver=a")
				if c.status == waybill.Failed {
					b.log.Want(t, 1, "level=ERROR", c.log, "event_id=1", "attempt=")
				}
			})
		})
	}
}

// TestReceiverThatAlwaysDefersFails after GiveUpAfter and its attempts.
func TestReceiverThatAlwaysDefersFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs, pauses := 0, 0
		b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error {
			runs++
			return waybill.Defer(10 * time.Minute)
		}, waybill.Options{GiveUpAfter: time.Hour, MaxAttempts: 3}))
		b.fail("Pause", func(context.Context) error { pauses++; return nil })
		b.start()
		began := time.Now()
		messages := b.claim(1)
		id := messages[0].DeliveryID
		for len(b.store.Rows()) > 0 && runs < 100 {
			b.deliver(t.Context(), messages...)
			time.Sleep(20*time.Minute + time.Second) // the longest wait
			messages = b.claimDue(store.ClaimRequest{})
		}
		b.stop()
		if d := b.wantDelivery(id, waybill.Failed, 3); d.SettledAt.Sub(began).Round(time.Minute) != 100*time.Minute {
			t.Errorf("the delivery failed after %s, want an hour of deferrals and three attempts", d.SettledAt.Sub(began))
		}
		b.log.Want(t, 3, "delivery deferred\"")
		b.log.Want(t, 2, "delivery deferred for too long, so the attempt counts")
		b.log.Want(t, 1, "delivery failed for good")
		if runs != 6 || pauses != runs {
			t.Errorf("%d runs paused the receiver %d times, want 6 of each", runs, pauses)
		}
	})
}

// TestDeferralPausesItsReceiver for the time that was asked for, in all processes.
func TestDeferralPausesItsReceiver(t *testing.T) {
	t.Parallel()
	targets := func(context.Context, *waybill.Event) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "tenant-5"}}, nil
	}
	deferred := func(context.Context, *waybill.Delivery) error { return waybill.Defer(10 * time.Minute) }
	inTransaction := transactional("a", func(context.Context, *memstore.Tx) error { return waybill.Defer(10 * time.Minute) })
	for _, c := range []struct {
		name     string
		receiver waybill.Receiver
		lost     bool
		pauses   int
	}{
		{"deferral", receiver("a", deferred), false, 1},
		{"deferral in a transaction", inTransaction, false, 1},
		{"deferral with a target", waybill.Receiver{Key: "a", Run: deferred, Targets: targets}, false, 0},
		{"deferral of a lost claim", receiver("a", deferred), true, 0},
		{"retry after", receiver("a", func(context.Context, *waybill.Delivery) error { return waybill.RetryAfter(time.Minute) }), false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, c.receiver, receiver("other", succeed))
				requests := 0
				b.fail("Pause", func(context.Context) error { requests++; return nil })
				if c.lost {
					b.fail("Ack", func(context.Context) error { b.store.Before(nil); b.reclaim(); return nil })
				}
				b.start()
				b.deliver(t.Context(), b.claim(5)...)
				time.Sleep(time.Second)
				pauses, err := b.store.Pauses(t.Context())
				if err != nil || len(pauses) != c.pauses || requests != c.pauses {
					t.Fatalf("%d requests and pauses %+v, %v; want %d", requests, pauses, err, c.pauses)
				}
				if c.pauses == 1 {
					pause := pauses[0]
					if pause.Lane != "default" || pause.Receiver != "a" || pause.By != b.ID() || pause.Left.Round(time.Minute) != 10*time.Minute ||
						!strings.Contains(pause.Reason, ": deferred for 10m0s") {
						t.Errorf("pause %+v, want one of receiver a for 10m", pause)
					}
				}
				b.stop()
			})
		})
	}
}

func TestPauseThatFailsLosesNoOutcome(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]func(context.Context) error{"refused": refuse, "hanging": hang} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { return waybill.Defer(time.Minute) }))
				b.fail("Pause", outage)
				b.start()
				b.deliver(t.Context(), b.claim(3)...)
				b.stop()
				b.log.Want(t, 3, "level=WARN", "delivery deferred")
				b.log.Want(t, 1, "level=WARN", "receiver not paused", "receiver=a", "cause=throttled")
			})
		})
	}
}

// TestSlotDoesNotWaitForTheAck: a slot is free when its receiver has returned.
func TestSlotDoesNotWaitForTheAck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(0)))
		b.config.Slots = 1
		b.fail("Ack", func(context.Context) error { time.Sleep(9 * time.Second); return nil })
		b.enqueue(20)
		b.start()
		time.Sleep(time.Second)
		if runs := g.runs.Load(); runs != 20 {
			t.Errorf("%d runs while the first ack is not recorded, want all 20", runs)
		}
		b.stop()
		b.wantSucceeded(20)
	})
}

// TestOutcomesAreKeptInAnOutage, up to a limit that then holds the slots back.
func TestOutcomesAreKeptInAnOutage(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]func(context.Context) error{"refuses": refuse, "hangs": hang} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var g gauge
				b := setup(t, receiver("a", g.run(0)))
				b.config.Slots = 2
				b.store.Before(func(ctx context.Context, method string, _ any) error {
					if method == "Ack" || method == "Now" {
						return outage(ctx)
					}
					return nil
				})
				b.enqueue(400)
				b.start()
				time.Sleep(2 * time.Minute)
				if runs := g.runs.Load(); runs != 202 {
					t.Errorf("%d runs in the outage, want 200 outcomes and one more for each slot", runs)
				}
				b.store.Before(nil)
				time.Sleep(30 * time.Second)
				b.stop()
				b.wantSucceeded(400)
				if runs := g.runs.Load(); runs != 400 {
					t.Errorf("%d runs, want 400", runs)
				}
			})
		})
	}
}

// TestAckWhoseAnswerIsLost is repeated and counts once.
func TestAckWhoseAnswerIsLost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		returns  error
		status   waybill.Status
		attempts int
	}{
		{nil, waybill.Succeeded, 1},
		{errDown, waybill.Pending, 1},
		{waybill.Defer(time.Minute), waybill.Pending, 0},
		{waybill.Permanent(errDown), waybill.Failed, 1},
	} {
		t.Run(fmt.Sprint(c.returns), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { return c.returns }))
				b.store.After(func(_ context.Context, method string, _ any) error {
					if method != "Ack" {
						return nil
					}
					b.store.After(nil)
					return errDown
				})
				b.start()
				messages := b.claim(1)
				b.deliver(t.Context(), messages...)
				b.stop()
				b.wantDelivery(messages[0].DeliveryID, c.status, c.attempts)
				if b.lost != 0 || len(b.acks) != 1 {
					t.Errorf("%d outcomes lost and %d recorded, want 1 recorded", b.lost, len(b.acks))
				}
				b.log.Want(t, 1, "level=WARN", "outcomes not recorded, trying again")
			})
		})
	}
}

// TestLockedRowDelaysOnlyItsOwnAck: the outcomes of other rows are recorded at once, and
// that of the locked row when the lock ends.
func TestLockedRowDelaysOnlyItsOwnAck(t *testing.T) {
	t.Parallel()
	for _, lock := range []time.Duration{time.Minute, time.Hour} {
		t.Run(lock.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var g gauge
				b := setup(t, receiver("a", g.run(time.Second)))
				messages := b.enqueue(10)
				b.start()
				time.Sleep(500 * time.Millisecond)
				row := b.row(messages[4].DeliveryID)
				go b.lock(waybill.Message{DeliveryID: row.ID, ClaimedBy: row.ClaimedBy, ClaimedAt: row.ClaimedAt}, lock)
				time.Sleep(time.Second)
				b.wantSucceeded(9)
				time.Sleep(lock + 10*time.Second)
				b.stop()
				b.wantSucceeded(10)
				b.log.Want(t, 0, "level=ERROR")
			})
		})
	}
}

// TestRunThatOutlivesItsLeaseRecordsNothing after another worker has run the delivery.
func TestRunThatOutlivesItsLeaseRecordsNothing(t *testing.T) {
	t.Parallel()
	for _, late := range []error{nil, errors.New("late failure")} {
		synctest.Test(t, func(t *testing.T) {
			hold := make(chan struct{})
			var runs atomic.Int64
			b := setup(t, receiver("slow", func(context.Context, *waybill.Delivery) error {
				if runs.Add(1) > 1 {
					return nil
				}
				<-hold
				return late
			}, waybill.Options{Lease: time.Minute}))
			b.fail("Extend", refuse)
			b.start()
			messages := b.claim(1)
			go b.Deliver(t.Context(), messages[0])
			time.Sleep(90 * time.Second)
			b.deliver(t.Context(), b.claimDue(store.ClaimRequest{Expired: true})...) // the same worker may run it again
			time.Sleep(time.Second)
			b.wantDelivery(messages[0].DeliveryID, waybill.Succeeded, 1)
			close(hold)
			b.stop()
			if d := b.wantDelivery(messages[0].DeliveryID, waybill.Succeeded, 1); d.LastError != "" {
				t.Errorf("the late outcome changed the delivery: %+v", d)
			}
			if b.lost != 1 || len(b.acks) != 1 {
				t.Errorf("%d outcomes lost and %d recorded, want 1 of each", b.lost, len(b.acks))
			}
			b.log.Want(t, 1, "level=WARN", "lease lost, outcome not recorded", "receiver=slow", "lease=1m0s")
		})
	}
}

// TestOutcomeThatTheDatabaseRefuses is replaced by one that it accepts, with the reason.
func TestOutcomeThatTheDatabaseRefuses(t *testing.T) {
	t.Parallel()
	const reason = "the database refuses the outcome: Ack: refused with code 23514"
	for _, c := range []struct {
		name      string
		refuse    func(ack store.Ack) bool
		status    waybill.Status
		attempts  int
		lastError string
	}{
		{"its texts", func(ack store.Ack) bool { return ack.Answer != "" }, waybill.Succeeded, 1, reason},
		{"a success", func(ack store.Ack) bool { return ack.Status == waybill.Succeeded }, waybill.Failed, 1, reason},
		{"everything", func(store.Ack) bool { return true }, waybill.Running, 0, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, receiver("a", func(_ context.Context, d *waybill.Delivery) error {
					d.Answer = "200 OK"
					return nil
				}))
				b.config.Slots = 2
				messages := b.enqueue(20)
				id := messages[3].DeliveryID
				b.store.Before(func(_ context.Context, method string, request any) error {
					acks, _ := request.([]store.Ack)
					if slices.ContainsFunc(acks, func(ack store.Ack) bool { return ack.DeliveryID == id && c.refuse(ack) }) {
						return refusal("23514")
					}
					return nil
				})
				b.start()
				time.Sleep(time.Minute)
				if d := b.wantDelivery(id, c.status, c.attempts); d.LastError != c.lastError {
					t.Errorf("last error %q, want %q", d.LastError, c.lastError)
				}
				b.store.Before(nil)
				b.stop()
				if n := len(b.acks); n < 19 {
					t.Errorf("%d outcomes recorded, want those of the 19 other deliveries", n)
				}
			})
		})
	}
}

// TestOutcomesWaitForAReadOnlyDatabase: it answers and refuses every change, and a success
// must not become a failure for that.
func TestOutcomesWaitForAReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.enqueue(20)
		b.fail("Ack", func(context.Context) error { return refusal("25006") })
		b.start()
		time.Sleep(20 * time.Minute)
		b.store.Before(nil)
		time.Sleep(10 * time.Second)
		b.stop()
		b.wantSucceeded(20)
	})
}

// TestAnswerIsRecorded, even for a failure, and shortened.
func TestAnswerIsRecorded(t *testing.T) {
	t.Parallel()
	for name, returns := range map[string]error{"success": nil, "failure": errDown, "permanent failure": waybill.Permanent(errDown)} {
		for _, inTransaction := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, in a transaction: %t", name, inTransaction), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					run := func(d *waybill.Delivery) error {
						d.Answer = "200 OK\x00" + strings.Repeat("ü", 5000)
						return returns
					}
					declared := receiver("a", func(_ context.Context, d *waybill.Delivery) error { return run(d) })
					if inTransaction {
						declared = transactional("a", func(ctx context.Context, _ *memstore.Tx) error { return run(waybill.DeliveryFrom(ctx)) })
					}
					b := setup(t, declared)
					b.start()
					b.deliver(t.Context(), b.claim(1)...)
					b.stop()
					attempts, err := b.store.History(t.Context(), store.HistoryFilter{})
					if err != nil || len(attempts) != 1 {
						t.Fatalf("history %+v, %v", attempts, err)
					}
					limit := 2000
					if returns == nil {
						limit = 300
					}
					if got := attempts[0].Answer; !strings.HasPrefix(got, "200 OK\uFFFDüü") || len(got) > limit+10 || len(got) < limit-10 {
						t.Errorf("the answer is %q, want its first %d bytes", got, limit)
					}
				})
			})
		}
	}
}

// TestTallyCountsOutcomesByReceiver, and the store has it after the stop.
func TestTallyCountsOutcomesByReceiver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		returns := func(err error) func(context.Context, *waybill.Delivery) error {
			return func(context.Context, *waybill.Delivery) error { return err }
		}
		b := setup(t, receiver("works", succeed), transactional("in transaction", func(context.Context, *memstore.Tx) error { return nil }),
			receiver("retries", returns(errDown)), receiver("defers", returns(waybill.Defer(time.Hour))), receiver("fails", returns(waybill.Permanent(errDown))))
		got := map[string]store.Tally{}
		b.store.After(func(_ context.Context, _ string, request any) error {
			added, _ := request.([]store.Tally)
			for _, tally := range added {
				sum := got[tally.Receiver]
				sum.Succeeded += tally.Succeeded
				sum.Failed += tally.Failed
				sum.Retried += tally.Retried
				sum.Expired += tally.Expired
				got[tally.Receiver] = sum
			}
			return nil
		})
		b.start()
		late := b.claim(1)
		messages := b.reclaim()
		b.deliver(t.Context(), late...)
		b.deliver(t.Context(), messages...)
		b.stop()
		want := map[string]store.Tally{
			"works": {Succeeded: 1, Expired: 1}, "in transaction": {Succeeded: 1, Expired: 1}, "retries": {Retried: 1, Expired: 1},
			"defers": {Expired: 1}, "fails": {Failed: 1, Expired: 1},
		}
		if !maps.Equal(got, want) {
			t.Errorf("the store has %+v, want %+v", got, want)
		}
	})
}

// TestLongRetryAfterStopsOnlyItsReceiver, and for 15 minutes at most. The delivery itself
// waits as long as its destination asked.
func TestLongRetryAfterStopsOnlyItsReceiver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { return waybill.Defer(20 * time.Hour) }), receiver("other", succeed))
		b.start()
		messages := b.claim(1)
		b.deliver(t.Context(), messages...)
		time.Sleep(time.Second)
		b.stop()
		pauses, err := b.store.Pauses(t.Context())
		if err != nil || len(pauses) != 1 || pauses[0].Receiver != "a" || pauses[0].Cause != store.Throttled || pauses[0].Left.Round(time.Minute) != 15*time.Minute {
			t.Errorf("pauses %+v, %v; want one of receiver a for 15m", pauses, err)
		}
		for _, row := range b.store.Rows() {
			if wait := time.Until(row.AvailableAt); row.Receiver != "a" || wait < 19*time.Hour || wait > 24*time.Hour {
				t.Errorf("row %+v is due in %s, want that of receiver a after 20h", row, wait)
			}
		}
	})
}

// The time since the first deferral can be that of a pause. A short limit afterwards must not use up all attempts.
func TestDeferralThatCountsWaitsForTheBackoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { return waybill.Defer(time.Second) }))
		b.fail("Pause", func(context.Context) error { return nil })
		b.start()
		messages := b.claim(1)
		b.deliver(t.Context(), messages...)
		time.Sleep(25 * time.Hour)
		for range 30 {
			b.deliver(t.Context(), b.claimDue(store.ClaimRequest{})...)
			time.Sleep(2 * time.Second)
		}
		b.stop()
		if rows := b.store.Rows(); len(rows) != 1 {
			t.Error("the delivery has failed after a minute of deferrals")
		}
	})
}

// The database can extend leases while outcomes wait, as when a session locks the history.
func TestLeaseLastsUntilTheOutcomeIsRecorded(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]waybill.Options{
		"extended lease": {Lease: 4 * time.Second, Timeout: time.Hour},
		"fixed lease":    {Lease: 4 * time.Second, Timeout: 4 * time.Second},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var starts atomic.Int64
			b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error {
				starts.Add(1)
				time.Sleep(3500 * time.Millisecond)
				return nil
			}, options))
			unlocked := time.Now().Add(time.Minute)
			b.fail("Ack", func(ctx context.Context) error {
				clock.Sleep(ctx, time.Until(unlocked))
				return ctx.Err()
			})
			b.fire(3)
			stop := b.runAll(2)
			time.Sleep(2 * time.Minute)
			stop()
			b.wantSucceeded(3)
			if n := starts.Load(); n != 3 {
				t.Errorf("%d starts, want 3", n)
			}
		})
	}
}

// Each extension that waits for a lock holds a connection of the application.
func TestLeasesOfFinishedRunsShareOneConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed, waybill.Options{Lease: 6 * time.Second}))
		var extensions atomic.Int64
		b.store.Before(func(ctx context.Context, method string, _ any) error {
			if method == "Extend" {
				extensions.Add(1)
			} else if method != "Ack" {
				return nil
			}
			return hang(ctx)
		})
		b.start()
		b.enqueue(50)
		time.Sleep(5 * time.Second)
		if n := extensions.Load(); n != 1 {
			t.Errorf("%d extensions wait for the database, want 1", n)
		}
		b.store.Before(nil)
		time.Sleep(time.Minute)
		b.stop()
	})
}
