package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/store"
)

// TestLateMessagesAndCopiesChangeNothing checks every refusal after which the row stays
// as it is.
func TestLateMessagesAndCopiesChangeNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		var runs atomic.Int64
		b := setup(t, receiver("a", func(_ context.Context, d *waybill.Delivery) error {
			if runs.Add(1) == 2 {
				<-hold
			}
			return nil
		}))
		b.start()
		messages := b.claim(4)
		settled, running, reclaimed, cancelled := messages[0], messages[1], messages[2], messages[3]
		b.deliver(t.Context(), settled)
		go b.Deliver(t.Context(), running)
		synctest.Wait()
		time.Sleep(time.Minute + time.Second) // between two extensions of the running one's lease
		b.store.Release(t.Context(), store.ReleaseRequest{Claims: []waybill.Message{reclaimed, cancelled}})
		fresh := b.claimDue(store.ClaimRequest{})
		b.store.Ack(t.Context(), []store.Ack{{Message: fresh[1], Status: waybill.Cancelled}})

		before := b.store.Rows()
		for _, c := range []struct {
			reason  waybill.Refusal
			message waybill.Message
		}{
			{waybill.RefusedSettled, settled},
			{waybill.RefusedTaken, running},
			{waybill.RefusedReclaimed, reclaimed},
			{waybill.RefusedSettled, cancelled},
			{waybill.RefusedMissing, waybill.Message{DeliveryID: 4711, ClaimedBy: "relay", ClaimedAt: settled.ClaimedAt}},
			{waybill.RefusedMissing, waybill.Message{DeliveryID: reclaimed.DeliveryID, ClaimedBy: "relay"}},
		} {
			b.refused = nil
			if err := b.Deliver(t.Context(), c.message); err != nil {
				t.Errorf("%s: %v", c.reason, err)
			}
			if len(b.refused) != 1 || b.refused[0].Refusal != c.reason || !b.refused[0].Message.Equal(c.message) {
				t.Errorf("message %v was refused as %+v, want %s", c.message, b.refused, c.reason)
			}
		}
		if after := b.store.Rows(); !slices.Equal(before, after) || runs.Load() != 2 {
			t.Errorf("%d runs, and rows changed\nfrom %+v\nto   %+v", runs.Load(), before, after)
		}
		b.log.Want(t, 6, "level=INFO", "message refused")
		b.log.Want(t, 0, "level=WARN")
		close(hold)
		b.stop()
	})
}

func TestCopiesInOneBatchRunOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(time.Second)))
		b.config.Slots = 50
		b.start()
		b.deliver(t.Context(), slices.Repeat(b.claim(5), 5)...)
		b.stop()
		b.wantSucceeded(5)
		if g.runs.Load() != 5 || len(b.refused) != 20 {
			t.Errorf("%d runs and %d refusals of 25 messages, want 5 and 20", g.runs.Load(), len(b.refused))
		}
		b.log.Want(t, 0, "released")
	})
}

// TestRowsThatCannotRunHereAreReleased: during a rolling restart another worker may know
// the receiver or the event.
func TestRowsThatCannotRunHereAreReleased(t *testing.T) {
	t.Parallel()
	type parcel struct{}
	declare := func(name string, version int) *waybill.Registry {
		reg := waybill.NewRegistry("shop")
		options := waybill.EventOptions{Version: version}
		if version > 1 {
			options.Upgrade = func(payload json.RawMessage, _ int) (json.RawMessage, error) { return payload, nil }
		}
		waybill.Declare[parcel](reg, name, options)
		waybill.On(reg, "a", func(context.Context, parcel) error { t.Error("the receiver ran"); return nil })
		return reg
	}
	for _, c := range []struct {
		name   string
		worker *waybill.Registry
		pause  bool
		delay  time.Duration
		log    string
	}{
		{"undeclared receiver", waybill.NewRegistry("shop"), false, 15 * time.Minute, "receiver is not declared in this worker"},
		{"event of a newer version", declare("parcel.sent", 1), false, 15 * time.Minute, "event parcel.sent has version 2"},
		{"renamed event", declare("parcel.shipped", 2), false, 15 * time.Minute, "receiver a is not declared for event parcel.sent"},
		{"paused receiver", declare("parcel.sent", 2), true, 0, "receiver is paused or row is locked"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setupWith(t, declare("parcel.sent", 2))
				b.config.Store = b.store.Second(c.worker)
				if _, err := b.store.FireAll(t.Context(), parcel{}, parcel{}); err != nil {
					t.Fatal(err)
				}
				messages := b.claimDue(store.ClaimRequest{})
				if c.pause {
					b.store.Pause(t.Context(), store.PauseRequest{Lane: "default", Receiver: "a"})
				}
				b.start()
				time.Sleep(time.Second) // until its heartbeat shows that no other worker is running
				b.deliver(t.Context(), messages...)
				synctest.Wait()
				time.Sleep(100 * time.Millisecond) // the release is batched
				for _, message := range messages {
					b.wantReleased(message.DeliveryID, c.delay)
					if reason := b.row(message.DeliveryID).LastError; strings.HasPrefix(reason, store.NotRun) == c.pause {
						t.Errorf("the row has the reason %q", reason)
					}
				}
				b.log.Want(t, 2, c.log)
				if !c.pause {
					b.log.Want(t, 1, c.log, "level=WARN", "again_in=15m0s") // one for each receiver
				}
				b.stop()
			})
		})
	}
}

// TestRowThatIsLockedIsReleasedLater: a relay can lock a row for an instant that another one has
// just claimed. The row must not wait for its lease.
func TestRowThatIsLockedIsReleasedLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		message := b.claim(1)[0]
		b.start()
		go b.lock(message, 100*time.Millisecond)
		synctest.Wait()
		b.deliver(t.Context(), message)
		time.Sleep(time.Second)
		b.wantReleased(message.DeliveryID, 0)
		b.stop()
	})
}

// TestLongLocksStopNoOtherRow. Some locked rows are released when their locks end. The
// messages of the others are dropped, and relays send them again.
func TestLongLocksStopNoOtherRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		locked := b.enqueue(300)
		for _, message := range locked {
			go b.lock(message, 40*time.Second)
		}
		synctest.Wait()
		b.enqueue(10)
		b.start()
		time.Sleep(5 * time.Second)
		b.wantSucceeded(10)
		time.Sleep(41 * time.Second)
		if len(b.claimDue(store.ClaimRequest{})) == 0 {
			t.Error("no row was released after its lock")
		}
		b.stop()
	})
}

func TestRowRunsSecondsAfterItsLock(t *testing.T) {
	t.Parallel()
	for _, rows := range []int{1, 300} {
		synctest.Test(t, func(t *testing.T) {
			b := setup(t, receiver("a", succeed))
			for _, message := range b.enqueue(rows) {
				go b.lock(message, 40*time.Second)
			}
			synctest.Wait()
			defer b.runAll(1)()
			time.Sleep(55 * time.Second)
			b.wantSucceeded(rows)
		})
	}
}

func TestTakeThatUsesUpTheLeaseIsNoAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var end untilEnd
		b := setup(t, receiver("a", end.run, waybill.Options{Lease: 5 * time.Second, MaxAttempts: 1}))
		b.fail("Take", func(context.Context) error { time.Sleep(6 * time.Second); return nil })
		messages := b.claim(1)
		b.start()
		b.deliver(t.Context(), messages...)
		b.stop()
		b.wantDelivery(messages[0].DeliveryID, waybill.Pending, 0)
	})
}

// TestTwoClaimsOfARowAreReleased: the late message must not hide the other one.
func TestTwoClaimsOfARowAreReleased(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		late := b.claim(1)
		messages := append(late, b.reclaim()...)
		b.start()
		synctest.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		b.deliver(ctx, messages...)
		b.stop()
		b.wantReleased(late[0].DeliveryID, 0)
	})
}

// TestOutageLeavesMessagesInTheQueue: while the database does not answer, slots wait and
// the worker takes no more messages from the queue.
func TestOutageLeavesMessagesInTheQueue(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]func(context.Context) error{"refuses": refuse, "hangs": hang} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var g gauge
				b := setup(t, receiver("a", g.run(0)))
				b.config.Slots = 3
				b.enqueue(10)
				b.store.Before(func(ctx context.Context, _ string, _ any) error { return outage(ctx) })
				b.start()
				time.Sleep(time.Minute)
				if left := len(b.queue.messages); left != 7 {
					t.Errorf("%d messages are left in the queue, want all but those of 3 slots", left)
				}
				b.store.Before(nil)
				time.Sleep(30 * time.Second)
				b.stop()
				b.wantSucceeded(10)
				if g.runs.Load() != 10 {
					t.Errorf("%d runs, want 10", g.runs.Load())
				}
				if len(b.log.Lines("level=WARN", "take failed, trying again")) == 0 {
					t.Error("the outage was not logged")
				}
			})
		})
	}
}

// TestMessagesWithoutASlotWaitForTheDatabase: their rows cannot be released during an
// outage. Afterwards they are released or run, and do not wait for their leases.
func TestMessagesWithoutASlotWaitForTheDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.config.Slots = 1
		messages := b.claim(4)
		b.store.Before(func(context.Context, string, any) error { return errDown })
		b.start()
		answers := make(chan []error)
		go func() { answers <- b.deliver(t.Context(), messages...) }()
		time.Sleep(time.Minute)
		b.store.Before(nil)
		if err := errors.Join(<-answers...); err != nil {
			t.Error(err)
		}
		b.stop()
		for _, row := range b.store.Rows() {
			b.wantReleased(row.ID, 0)
		}
	})
}

// TestOutageIsLoggedOnceInAWhile, and not for each slot and try.
func TestOutageIsLoggedOnceInAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.enqueue(50)
		b.store.Before(func(context.Context, string, any) error { return errDown })
		b.start()
		time.Sleep(time.Minute)
		b.store.Before(nil)
		time.Sleep(10 * time.Second)
		b.stop()
		b.wantSucceeded(50)
		if n := len(b.log.Lines("level=WARN", "take failed, trying again")); n == 0 || n > 7 {
			t.Errorf("%d warnings in a minute, want 1 to 7", n)
		}
	})
}

// TestRowOfALostTakeIsReleasedAtOnce: the database took the row and its answer was lost.
// Nothing runs it, so it must not wait for its lease.
func TestRowOfALostTakeIsReleasedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g gauge
		b := setup(t, receiver("a", g.run(time.Minute), waybill.Options{Lease: time.Hour}))
		b.start()
		runs := b.claim(1)
		go b.Deliver(t.Context(), runs[0]) // a running delivery alongside the lost one
		time.Sleep(time.Second)

		lost := b.claim(1)
		b.store.After(func(_ context.Context, method string, _ any) error {
			if method == "Take" {
				b.store.After(nil)
				return errDown
			}
			return nil
		})
		b.deliver(t.Context(), lost[0])
		b.deliver(t.Context(), runs[0])
		time.Sleep(time.Second)
		b.wantReleased(lost[0].DeliveryID, 0)
		b.wantDelivery(runs[0].DeliveryID, waybill.Running, 0)
		b.log.Want(t, 1, "the answer to an earlier take was lost, row released")

		b.deliver(t.Context(), b.claimDue(store.ClaimRequest{})...)
		b.stop()
		b.wantSucceeded(2)
		if g.runs.Load() != 2 {
			t.Errorf("%d runs, want 2", g.runs.Load())
		}
	})
}

// TestRefusalIsExplainedAfterAnError: without an explanation the worker could not release
// a row that it cannot run.
func TestRefusalIsExplainedAfterAnError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		messages := b.claim(1)
		b.store.Pause(t.Context(), store.PauseRequest{Lane: "default"})
		lookups := 0
		b.fail("Lookup", func(context.Context) error {
			if lookups++; lookups == 1 {
				return errDown
			}
			return nil
		})
		b.start()
		b.deliver(t.Context(), messages...)
		b.stop()
		b.wantReleased(messages[0].DeliveryID, 0)

		b.fail("Lookup", refuse) // for ever: the slot must become free all the same
		b.start()
		b.deliver(t.Context(), messages...)
		b.stop()
	})
}

// TestRowThatCannotBeReleasedIsLogged because it waits for its lease.
func TestRowThatCannotBeReleasedIsLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.store.Pause(t.Context(), store.PauseRequest{Lane: "default"})
		b.fail("Release", refuse)
		messages := b.claim(1)
		b.start()
		b.deliver(t.Context(), messages...)
		b.stop()
		b.log.Want(t, 1, "level=WARN", "row not released, it waits for its lease", "delivery_id=2", errDown.Error())
	})
}

// refuseDelivery makes statements about a delivery fail, while the database answers others.
func (b *testBundle) refuseDelivery(id int64, methods ...string) {
	b.store.Before(func(_ context.Context, method string, request any) error {
		has := false
		switch request := request.(type) {
		case []waybill.Message:
			has = slices.ContainsFunc(request, func(m waybill.Message) bool { return m.DeliveryID == id })
		case []store.Ack:
			has = slices.ContainsFunc(request, func(a store.Ack) bool { return a.DeliveryID == id })
		}
		if has && slices.Contains(methods, method) {
			return refusal("22P03")
		}
		return nil
	})
}

// TestRowThatTheDatabaseRefuses frees its slot and has the reason. It was not taken, so no
// attempt is used.
func TestRowThatTheDatabaseRefuses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		refused []string
		within  time.Duration
		status  waybill.Status
		reason  string
	}{
		{"take", []string{"Take"}, 2 * time.Second, waybill.Pending, store.NotRun + "Take: refused with code 22P03"},
		{"take and its refusal", []string{"Take", "Release"}, 2 * time.Second, waybill.Queued, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setup(t, receiver("a", succeed))
				b.config.Slots = 1
				messages := b.enqueue(20)
				id := messages[0].DeliveryID
				b.refuseDelivery(id, c.refused...)
				b.start()
				time.Sleep(c.within)
				b.stop()
				b.wantSucceeded(19)
				d := b.wantDelivery(id, c.status, 0)
				if d.LastError != c.reason || b.row(id).Starts != 0 {
					t.Errorf("row %+v, want no run and the error %q", b.row(id), c.reason)
				}
				if wait := time.Until(d.AvailableAt); c.status == waybill.Pending && (wait < 4*time.Minute || wait > 5*time.Minute) {
					t.Errorf("the row is tried again in %s, want about 5m", wait)
				}
				b.log.Want(t, 1, "level=ERROR", "the database refuses a delivery", "delivery_id=2")
			})
		})
	}
}

// TestReadOnlyDatabaseIsAnOutage: it answers and refuses every change, so messages wait.
func TestReadOnlyDatabaseIsAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.enqueue(50)
		b.start()
		b.store.Before(func(_ context.Context, method string, _ any) error {
			if method == "Now" {
				return nil
			}
			return refusal("25006")
		})
		time.Sleep(30 * time.Second)
		b.store.Before(nil)
		time.Sleep(10 * time.Second)
		b.stop()
		b.wantSucceeded(50)
		b.log.Want(t, 0, "level=ERROR")
	})
}

// TestLostTakeIsNoLostRun: each take is answered into a broken connection, and then the
// database is away for two minutes. The row must not count runs that never began.
func TestLostTakeIsNoLostRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed, waybill.Options{Lease: time.Minute}))
		b.start()
		messages := b.claim(1)
		for range store.AloneAfter + 2 {
			b.store.After(func(_ context.Context, method string, _ any) error {
				if method != "Take" {
					return nil
				}
				b.store.After(nil)
				return errDown
			})
			b.fail("Release", refuse)
			b.deliver(t.Context(), messages...)
			b.store.Before(func(context.Context, string, any) error { return errDown })
			time.Sleep(2 * time.Minute)
			b.store.Before(nil)
			time.Sleep(6 * time.Second) // longest time between two tries
			b.wantReleased(messages[0].DeliveryID, 0)
			if messages = b.claimDue(store.ClaimRequest{}); len(messages) != 1 {
				t.Fatal("the row waits for its lease")
			}
		}
		b.deliver(t.Context(), messages...)
		b.stop()
		b.wantSucceeded(1)
	})
}

// TestForgedMessageDoesNotFillTheLog, whatever it carries.
func TestForgedMessageDoesNotFillTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setup(t, receiver("a", succeed))
		b.start()
		forged := b.claim(1)[0]
		forged.ClaimedBy = strings.Repeat("x", 1<<20)
		b.deliver(t.Context(), forged)
		b.stop()
		for _, line := range b.log.Lines() {
			if len(line) > 5000 {
				t.Errorf("a log line has %d bytes: %.100s…", len(line), line)
			}
		}
		b.log.Want(t, 1, "message refused")
	})
}

// loseAnswers lets the take of a delivery and the read of its event time out while lost returns true.
func (b *testBundle) loseAnswers(id int64, lost func(method string) bool) {
	event := b.row(id).EventID
	b.store.Before(func(ctx context.Context, method string, argument any) error {
		messages, _ := argument.([]waybill.Message)
		filter, _ := argument.(store.EventFilter)
		takes := method == "Take" && slices.ContainsFunc(messages, func(m waybill.Message) bool {
			return m.DeliveryID == id && b.row(id).Status == "claimed" && b.row(id).ClaimedAt.Equal(m.ClaimedAt)
		})
		if (takes || slices.Contains(filter.IDs, event)) && lost(method) {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	})
}

func TestDeliveryRunsAfterTheDelayOfItsFailedTakes(t *testing.T) {
	t.Parallel()
	// The outage ends soon after the last take, and in the second delay.
	for _, outage := range []time.Duration{62 * time.Second, 7 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var ran atomic.Int64
			b := setup(t, receiver("a", func(context.Context, *waybill.Delivery) error { ran.Add(1); return nil }))
			b.config.Slots = 1
			b.fire(1)
			end := time.Now().Add(outage)
			b.loseAnswers(2, func(string) bool { return time.Now().Before(end) })
			defer b.runAll(1)()
			time.Sleep(outage + record.RefusedDelay + 15*time.Second)
			if ran.Load() != 1 {
				t.Errorf("after an outage of %s and the delay, the receiver has run %d times", outage, ran.Load())
			}
		})
	}
}

// Each failing take holds up the others for 10 s, so the row must not come back at once again and again.
func TestRowWhoseTakesFailWaitsItsDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var takes atomic.Int64
		b := setup(t, receiver("a", succeed))
		b.config.Slots = 1 // other slots would get copies of the message
		b.fire(1)
		b.loseAnswers(2, func(method string) bool { return method == "Take" && takes.Add(1) > 0 })
		defer b.runAll(1)()
		time.Sleep(7 * time.Minute)
		if rounds := takes.Load() / record.Tries; rounds != 2 {
			t.Errorf("%d rounds of takes in 7 minutes, want 2", rounds)
		}
	})
}
