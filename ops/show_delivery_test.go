package ops_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// heartbeats makes a relay and a worker of the lane crm-lane run.
func (b *testBundle) heartbeats(receivers ...string) {
	b.Helper()
	for _, kind := range []string{"relay", "worker"} {
		b.heartbeat(store.Process{ID: kind + "-1:5e0c", Kind: kind, Lanes: []string{"crm-lane"}, Receivers: receivers, Slots: 2})
	}
}

func (b *testBundle) heartbeat(process store.Process) {
	b.Helper()
	if err := b.Heartbeat(b.Context(), process); err != nil {
		b.Fatal(err)
	}
}

// claim makes the oldest delivery to crm queued.
func (b *testBundle) claim() waybill.Message {
	b.Helper()
	claimed, err := b.Claim(b.Context(), store.ClaimRequest{Relay: "relay-1:5e0c", Receivers: []string{"crm"}, Limit: 1, Lease: 5 * time.Minute})
	if err != nil || len(claimed) != 1 {
		b.Fatalf("claimed %d rows, %v", len(claimed), err)
	}
	return claimed[0].Message
}

// run makes the oldest delivery to crm running.
func (b *testBundle) run() waybill.Message {
	b.Helper()
	taken, err := b.Take(b.Context(), waybill.TakeRequest{Worker: "worker-1:5e0c", Messages: []waybill.Message{b.claim()}})
	if err != nil || len(taken) != 1 {
		b.Fatalf("took %d rows, %v", len(taken), err)
	}
	return taken[0].Claim()
}

// attempt runs the oldest delivery to crm for a time.
func (b *testBundle) attempt(took time.Duration, ack store.Ack) {
	b.Helper()
	ack.Message = b.run()
	time.Sleep(took)
	if answers, err := b.Ack(b.Context(), []store.Ack{ack}); err != nil || answers[0] != store.Recorded {
		b.Fatalf("acked: %v, %v", answers, err)
	}
}

func (b *testBundle) pause(request store.PauseRequest) {
	b.Helper()
	if _, err := b.Pause(b.Context(), request); err != nil {
		b.Fatal(err)
	}
}

const firstDelivery = 1

// The first line about a delivery can be pasted into a ticket. The second one helps. The
// clock of these tests begins at midnight.
func TestDeliveryInOneSentence(t *testing.T) {
	t.Parallel()
	succeeded := store.Ack{Status: waybill.Succeeded, Answer: "200 OK"}
	again := store.Ack{Status: waybill.Pending, Wait: 10 * time.Minute, Error: "connection\nrefused"}
	for _, test := range []struct {
		name string
		do   func(b *testBundle)
		want string
		fix  string
	}{
		{"delivered", func(b *testBundle) {
			time.Sleep(67 * time.Second)
			b.attempt(time.Second, succeeded)
		}, "Delivered to crm at 00:01:08 UTC, 68 s after the event, first attempt, 200 OK", ""},
		{"delivered yesterday", func(b *testBundle) {
			b.attempt(30*time.Millisecond, succeeded)
			time.Sleep(24 * time.Hour)
		}, "Delivered to crm at 2000-01-01 00:00:00 UTC, 30 ms after the event, first attempt, 200 OK", ""},
		{"delivered after a manual retry", func(b *testBundle) {
			b.attempt(0, failed)
			b.retry()
			b.attempt(time.Second, store.Ack{Status: waybill.Succeeded})
		}, "Delivered to crm at 00:00:01 UTC, 1 s after the event, first attempt", ""},
		{"failed", func(b *testBundle) {
			b.attempt(0, again)
			time.Sleep(10 * time.Minute)
			b.attempt(0, failed)
		}, "Not delivered to crm: failed at 00:10:00 UTC after 2 of 20 attempts: connection refused", "bridge --namespace waybill retry --wait delivery 1"},
		{"cancelled", func(b *testBundle) {
			if _, _, err := b.Cancel(b.Context(), store.Filter{IDs: []int64{firstDelivery}}); err != nil {
				b.Fatal(err)
			}
		}, "Not delivered to crm: cancelled at 00:00:00 UTC after 0 of 20 attempts", "bridge --namespace waybill retry --status cancelled delivery 1"},
		{"running", func(b *testBundle) {
			b.run()
			time.Sleep(12 * time.Second)
		}, "Not delivered to crm yet: running on worker-1 for 12 s, first attempt", ""},
		{"its worker was killed", func(b *testBundle) {
			b.run()
			time.Sleep(time.Minute)
		}, "Not delivered to crm yet: worker-1 started it at 00:00:00 UTC and then stopped sending heartbeats; it will run again after 00:05:00 UTC, or after `bridge --namespace waybill retry --lost delivery 1`", "bridge --namespace waybill status"},
		{"delivered after its worker was killed", func(b *testBundle) {
			b.run()
			time.Sleep(10 * time.Minute)
			claimed, err := b.Claim(b.Context(), store.ClaimRequest{Relay: "relay-1:5e0c", Receivers: []string{"crm"}, Expired: true, Limit: 1, Lease: time.Minute})
			if err != nil || len(claimed) != 1 {
				b.Fatalf("claimed %d rows, %v", len(claimed), err)
			}
			taken, err := b.Take(b.Context(), waybill.TakeRequest{Worker: "worker-1:5e0c", Messages: []waybill.Message{claimed[0].Message}})
			if err != nil {
				b.Fatal(err)
			}
			if _, err := b.Ack(b.Context(), []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}}); err != nil {
				b.Fatal(err)
			}
		}, "Delivered to crm at 00:10:00 UTC, 10 min after the event, first attempt; 1 earlier run ended without an outcome, because a worker was killed or lost the database", ""},
		{"queued", func(b *testBundle) { b.claim() }, "Not delivered to crm yet: it is in the queue, waiting for a free worker; if its message is lost, it will be queued again at 00:05:00 UTC", "bridge --namespace waybill running"},
		{"due", func(b *testBundle) { time.Sleep(time.Second) },
			"Not delivered to crm yet: it has been due since 00:00:00 UTC and is waiting for its turn", "bridge --namespace waybill status"},
		{"waits for another attempt", func(b *testBundle) { b.attempt(0, again) },
			"Not delivered to crm yet: its second attempt is scheduled for 00:10:00 UTC: connection refused", "bridge --namespace waybill retry --wait delivery 1"},
		{"deferred", func(b *testBundle) {
			b.attempt(0, store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Minute, Error: "429"})
		}, "Not delivered to crm yet: the destination asked Waybill to wait, so it will run again at 00:01:00 UTC: 429", "bridge --namespace waybill retry --wait delivery 1"},
		{"no relay", func(b *testBundle) { b.heartbeat(store.Process{ID: "relay-1:5e0c", Stopped: true}) },
			"Not delivered to crm yet: no relay is running for the lane crm-lane", "bridge --namespace waybill relay --lane crm-lane"},
		{"no worker declares it", func(b *testBundle) {
			b.heartbeat(store.Process{ID: "worker-1:5e0c", Kind: "worker", Lanes: []string{"crm-lane"}, Receivers: []string{"mail"}})
		}, "Not delivered to crm yet: no running worker declares crm", "bridge --namespace waybill processes"},
		{"paused lane", func(b *testBundle) {
			b.pause(store.PauseRequest{Lane: "crm-lane", By: "ann@host", Reason: "CRM is down"})
		}, "Not delivered to crm yet: the lane crm-lane is paused by ann@host: CRM is down", "bridge --namespace waybill resume crm-lane"},
		{"paused receiver", func(b *testBundle) {
			b.pause(store.PauseRequest{Lane: "crm-lane", Receiver: "crm", For: time.Hour, By: "ann@host", Reason: "wrong token"})
		}, "Not delivered to crm yet: the receiver is paused by ann@host until 01:00:00 UTC: wrong token", "bridge --namespace waybill resume --receiver crm"},
		{"throttled", func(b *testBundle) {
			b.pause(store.PauseRequest{Lane: "crm-lane", Receiver: "crm", For: time.Minute, Reason: "429", Cause: store.Throttled})
		}, "Not delivered to crm yet: the destination asked Waybill to wait until 00:01:00 UTC: 429", "bridge --namespace waybill resume --receiver crm"},
		{"the pause ends before the next attempt", func(b *testBundle) {
			b.attempt(0, again)
			b.pause(store.PauseRequest{Lane: "crm-lane", For: time.Minute, By: "ann@host", Reason: "r"})
		}, "Not delivered to crm yet: its second attempt is scheduled for 00:10:00 UTC: connection refused", "bridge --namespace waybill retry --wait delivery 1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := setupReceivers(t, "crm")
				b.heartbeats("crm")
				b.fire(1)
				test.do(b)
				delivery, err := ops.Delivery(t.Context(), b, firstDelivery, false)
				if err != nil {
					t.Fatal(err)
				}
				if advice.Plain(delivery.Text) != test.want || advice.Plain(delivery.Fix) != test.fix {
					t.Errorf("got  %s\n     %s\nwant %s\n     %s", delivery.Text, delivery.Fix, test.want, test.fix)
				}
			})
		})
	}
}

func (b *testBundle) retry() {
	b.Helper()
	if _, err := b.Retry(b.Context(), store.Filter{IDs: []int64{firstDelivery}}); err != nil {
		b.Fatal(err)
	}
}

func TestUnknownIDs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupShared(t)
		_, err := ops.Delivery(t.Context(), b, 99, false)
		wantError(t, err, "there is no delivery 99", "deleted 30 days after")
		_, err = ops.Event(t.Context(), b, 99, false)
		wantError(t, err, "there is no event 99", "deleted 30 days after")
		_, _, err = ops.List(t.Context(), b, store.Filter{Receiver: "crmm"})
		wantError(t, err, `there is no receiver "crmm": use one of crm, mail`)
		if page, _, err := ops.List(t.Context(), b, store.Filter{Receiver: "crm"}); err != nil || page == nil || len(page) != 0 {
			t.Errorf("deliveries of a declared receiver without any: %v, %v", page, err)
		}
		b.outbox() // which no running process declares
		if _, _, err := ops.List(t.Context(), b, store.Filter{Receiver: "waybill.rabbitmq", Status: waybill.Failed}); err != nil {
			t.Errorf("failed deliveries of a receiver with a pending one: %v", err)
		}
	})
}

func TestListPages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(2) // 4 deliveries
		var got []int64
		all, _, err := ops.List(t.Context(), b, store.Filter{})
		if err != nil || len(all) != 4 {
			t.Fatalf("all: %v, %v", all, err)
		}
		for filter := (store.Filter{Limit: 2}); ; {
			page, next, err := ops.List(t.Context(), b, filter)
			if err != nil || len(page) != 2 {
				t.Fatalf("page: %v, %v", page, err)
			}
			got = append(got, page[0].ID, page[1].ID)
			if filter.Before = next; next == 0 {
				break
			}
		}
		equal(t, "ids", got, []int64{all[0].ID, all[1].ID, all[2].ID, all[3].ID})
	})
}

// An event shows its deliveries, its cause and its effects, and the payload only on request.
func TestEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		cause := b.fire(1)[0]
		taken, err := b.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{b.claim()}})
		if err != nil {
			t.Fatal(err)
		}
		secret := waybill.Event{Name: "invoice.sent", Payload: []byte(`{"customer":{"email":"ann@example.org"}}`)}
		effects, err := b.FireAll(taken[0].Context(t.Context(), nil), secret)
		if err != nil {
			t.Fatal(err)
		}
		event, err := ops.Event(t.Context(), b, cause, false)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "effects", event.Effects, []ops.EventName{{ID: effects[0], Name: "invoice.sent"}})
		search := store.Search{Path: []string{"customer", "email"}, Value: "ann@example.org"}
		for _, payload := range []bool{false, true} {
			found, err := ops.FindEvents(t.Context(), b, search, payload)
			if err != nil || len(found) != 1 {
				t.Fatalf("found %d events, %v", len(found), err)
			}
			equal(t, "cause", found[0].Cause, &ops.EventName{ID: cause, Name: "order.placed"})
			equal(t, "deliveries", len(found[0].Deliveries), 2)
			if shown := strings.Contains(string(found[0].Payload), "ann@example.org"); shown != payload {
				t.Errorf("the payload is shown: %v, want %v", shown, payload)
			}
		}
	})
}

// Errors that differ only in values have one cause. Others do not, and JSON has its cause in
// quotes.
func TestErrorsByCause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			a, b string
			same bool
		}{
			{"dial tcp 10.0.0.1:43210: connection refused", "dial tcp 10.0.0.2:5432: connection refused", true},
			{"dial tcp 10.0.0.1:5432: connection refused", "dial tcp 10.0.0.1:5432: i/o timeout", false},
			{`unknown customer "ann"`, `unknown customer "ben lee"`, true},
			{"order 0b5f7a2e-11aa not found at 2026-12-17T06:33:47Z", "order 99 not found at 2026-12-18T06:33:47Z", true},
			{"took 1.5s, the limit is 1s", "took 987ms, the limit is 1s", true},
			{"exit status 1", "exit status 2", false},
			{"unexpected status code 401", "unexpected status code 500", false},
			{"the answer was 400 Bad Request: x", "the answer was 500 Internal Server Error: x", false},
			{`400: {"error":"total must be a number"}`, `400: {"error":"unknown currency"}`, false},
			{`400: {"error":"order 1 is closed"}`, `400: {"error":"order 2 is closed"}`, true},
			{"can't read Ann's file", "can't open Ann's file", false},
			{"panic: nil map\ngoroutine 7 [running]:\nmain.send(0x1)\n\t/src/sh", "panic: nil map\ngoroutine 812 [running]:\nmain.se", true},
			{"panic: nil map\ngoroutine 7 [running]:\nmain.send()", "panic: closed channel\ngoroutine 7 [running]:\nmain.send()", false},
			{"2 errors:\nno address", "2 errors:\nno name", false},
		} {
			b := setupActions(t)
			b.fire(2)
			for i, text := range []string{test.a, test.b} {
				bubble.Tick()
				b.attempt(0, store.Ack{Status: []waybill.Status{waybill.Pending, waybill.Failed}[i], Wait: time.Hour, Error: text})
			}
			causes, err := ops.Errors(t.Context(), b, time.Time{})
			if err != nil {
				t.Fatal(err)
			}
			if same := len(causes) == 1; same != test.same {
				t.Errorf("%s\n%s\nhave the same cause: %v, want %v", test.a, test.b, same, test.same)
			}
			if test.same && (causes[0].Attempts != 2 || causes[0].Failed != 1 || causes[0].Error != test.b || causes[0].First.After(causes[0].Last)) {
				t.Errorf("merged: %+v", causes[0])
			}
		}
	})
}

func TestRunning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := setupReceivers(t, "crm", "mail")
		b.heartbeats("crm", "mail")
		b.fire(3)
		b.pause(store.PauseRequest{Lane: "mail-lane", By: "ann@host", Reason: "r"})
		began := time.Now().UTC()
		b.run()
		time.Sleep(20 * time.Second)
		b.run()
		slots, err := ops.Running(t.Context(), b)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "slots", []int{slots.Slots, slots.Busy}, []int{2, 2})
		equal(t, "receivers", slots.Receivers, []ops.ReceiverSlots{{Receiver: "crm", Running: 2, RunningSince: began, Waiting: 1, WaitingSince: began}})
		if len(slots.Runs) != 2 || !slots.Runs[0].TakenAt.Equal(began) {
			t.Errorf("runs: %+v, want the longest first", slots.Runs)
		}
		b.run() // the outcome of another run is not written yet
		if slots, err = ops.Running(t.Context(), b); err != nil || slots.Busy != 2 {
			t.Errorf("%d of 2 slots are busy, %v", slots.Busy, err)
		}
		time.Sleep(time.Minute)
		if slots, err = ops.Running(t.Context(), b); err != nil || slots.Busy != 0 || !slots.Runs[0].Lost {
			t.Errorf("after the worker was killed: %+v, %v", slots, err)
		}
	})
}

func TestLargeEventShowsEverything(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		ctx := b.Context()
		var targets []waybill.Target
		for i := range 300 {
			targets = append(targets, waybill.Target{Name: fmt.Sprint("shop-", i)})
		}
		b.declare("hooks", 0, &targets)
		id := b.fire(1)[0]
		b.end("crm", failed) // the oldest delivery and the oldest attempt
		caused := (&waybill.Delivery{Event: &waybill.Event{ID: id}}).Context(ctx, slog.Default())
		_, err := b.FireAll(waybill.Suppress(caused, "test"), slices.Repeat([]any{waybill.Event{Name: "hook.sent", Payload: []byte(`{}`)}}, 150)...)
		b.must(err)

		event, err := ops.Event(ctx, b, id, false)
		b.must(err)
		equal(b, "deliveries", len(event.Deliveries), 301)
		equal(b, "effects", len(event.Effects), 150)
		equal(b, "status of the oldest", event.Deliveries[0].Status, waybill.Failed)
	})
}

// countedEvents counts the reads of events.
type countedEvents struct {
	store.Store
	reads, payloads int
}

func (c *countedEvents) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	c.reads++
	if !filter.NoPayload {
		c.payloads++
	}
	return c.Store.Events(ctx, filter)
}

func TestLookupsReadFewEvents(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		events := b.fire(50)
		id := b.end("crm", failed)[0]
		b.retries(1, store.Filter{IDs: []int64{id}}, ops.Action{By: "ann"})

		st := &countedEvents{Store: b.Store}
		d, err := ops.Delivery(b.Context(), st, id, false)
		b.must(err)
		if len(d.Done) != 1 || d.Done[0].By != "ann" || st.reads > 3 {
			b.Errorf("a delivery with one action has %+v, after %d reads of events", d.Done, st.reads)
		}

		st = &countedEvents{Store: b.Store}
		_, _, err = ops.List(b.Context(), st, store.Filter{Events: events, Status: waybill.Running})
		b.must(err)
		equal(b, "reads to check 50 ids, and those with payloads", []int{st.reads, st.payloads}, []int{1, 0})
	})
}

// What operators did is found by its time, even among other events and changes.
func TestDoneByOperators(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		st := db.Open(registry(t, "mail", "crm"))
		for range 3 {
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte(`{"id":1}`)}); err != nil {
				t.Fatal(err)
			}
		}
		found, err := st.Deliveries(t.Context(), store.Filter{Receiver: "crm"})
		if err != nil {
			t.Fatal(err)
		}
		id := found[1].ID
		act := func(by string, filter store.Filter, wanted int) {
			t.Helper()
			action := ops.Action{By: by, Reason: by + " knows why"}
			bubble.Tick()
			cancelled, _, err := ops.Cancel(t.Context(), st, filter, action)
			filter.Status = waybill.Cancelled
			bubble.Tick()
			retried, _, err2 := ops.Retry(t.Context(), st, filter, action)
			equal(t, "cancelled and retried", []any{cancelled, retried, err, err2}, []any{wanted, wanted, nil, nil})
		}
		act("ann", store.Filter{Receiver: "crm"}, 3)
		act("eve", store.Filter{Receiver: "mail"}, 3)
		act("eve", store.Filter{IDs: []int64{found[0].ID}}, 1)
		act("ben", store.Filter{IDs: []int64{id}}, 1)
		details, err := ops.Delivery(t.Context(), st, id, true)
		if err != nil {
			t.Fatal(err)
		}
		var done [][3]string
		for _, d := range details.Done {
			done = append(done, [3]string{d.Action, d.By, d.Reason})
		}
		equal(t, "done", done, [][3]string{
			{"cancel", "ann", "ann knows why"}, {"retry", "ann", "ann knows why"},
			{"cancel", "ben", "ben knows why"}, {"retry", "ben", "ben knows why"},
		})
		equal(t, "payload", string(details.Payload), `{"id":1}`)
	})
}

// unsearched fails the test if its deliveries are searched.
type unsearched struct{ *testBundle }

func (s unsearched) Deliveries(context.Context, store.Filter) ([]store.Delivery, error) {
	s.Error("the deliveries are searched")
	return nil, nil
}

// A search for a misspelled name would read a million deliveries.
func TestListOfUnknownEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		b.fire(1)
		_, _, err := ops.List(t.Context(), unsearched{b}, store.Filter{Event: "order.plcaed"})
		wantError(t, err, `has the name "order.plcaed"`, "known names: order.placed")
	})
}
