package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// selection is a filter and the indexes of the rows that it selects.
type selection struct {
	name   string
	filter store.Filter
	want   []int
}

// selections returns filters for the rows of two events with receivers a and b.
func selections(rows []Row) []selection {
	first, second := rows[0].EventID, rows[2].EventID
	return []selection{
		{"an event and a receiver", store.Filter{Events: []int64{first}, Receiver: "b"}, []int{1}},
		{"an event and ids", store.Filter{Events: []int64{first}, IDs: []int64{rows[0].ID, rows[2].ID}}, []int{0}},
		{"an id", store.Filter{IDs: []int64{rows[3].ID}}, []int{3}},
		{"an empty list of ids", store.Filter{IDs: []int64{}}, nil},
		{"an empty list of events", store.Filter{Events: []int64{}, Receiver: "a"}, nil},
		{"an unknown receiver", store.Filter{Events: []int64{first, second}, Receiver: "unknown"}, nil},
		{"two events", store.Filter{Events: []int64{first, second}}, []int{0, 1, 2, 3}},
		{"smaller ids", store.Filter{Before: rows[2].ID}, []int{0, 1}},
		{"another target", store.Filter{Target: "x"}, nil},
		{"a status that none has", store.Filter{Status: waybill.Succeeded}, nil},
		{"an error that none has", store.Filter{Error: "refused"}, nil},
		{"a time in the future", store.Filter{Since: rows[0].DueAt.Add(hour)}, nil},
		{"a time in the past", store.Filter{Since: rows[0].DueAt.Add(-hour)}, []int{0, 1, 2, 3}},
		{"an event's name and a receiver", store.Filter{Event: parcelEvent, Receiver: "b"}, []int{1, 3}},
		{"a name that no event has", store.Filter{Event: "other"}, nil},
		{"a receiver", store.Filter{Receiver: "a"}, []int{0, 2}},
		{"everything, by an empty one", store.Filter{}, []int{0, 1, 2, 3}},
	}
}

var cancelCases = []testCase{
	{"a time selects finished deliveries by their end, and others by their due time", func(b *testBundle) {
		b.setup("a", "b")
		b.SetClock(-3 * hour)
		b.fire(parcel{})
		b.SetClock(0)
		b.cancel(store.Filter{Receiver: "a"}, 1, 0)
		found, err := b.Store.Deliveries(b.Context(), store.Filter{Since: b.now().Add(-hour)})
		if err != nil || len(found) != 1 || found[0].Receiver != "a" {
			b.Errorf("got %+v and %v, want only the cancelled one", found, err)
		}
	}},
	{"cancels pending rows and counts those in progress", func(b *testBundle) {
		b.setup("a", "b", "c", "d")
		event := b.fire(parcel{})[0]
		other := b.fire(parcel{})[0]
		running := b.take(b.claim(1, "a")[0].Message)[0]
		failed := b.take(b.claim(1, "b")[0].Message)[0]
		queued := b.claim(1, "c")[0]
		b.record(failed, store.Ack{Status: waybill.Pending, Wait: hour, Error: "no answer"})
		b.cancel(store.Filter{Events: []int64{event}}, 2, 2)
		got := b.delivery(failed.ID)
		near(b, "SettledAt", got.SettledAt, b.now())
		equal(b, "cancelled delivery", got, store.Delivery{
			ID: failed.ID, EventID: event, Event: parcelEvent, Receiver: "b", Status: waybill.Cancelled, Attempts: 1, MaxAttempts: 20,
			DueAt: failed.DueAt, ClaimedBy: workerID, SettledAt: got.SettledAt, LastError: "no answer",
		})
		last := b.history(store.HistoryFilter{Delivery: failed.ID})[0]
		equal(b, "outcome and taken_at", [2]any{last.Outcome, last.TakenAt}, [2]any{"cancelled", time.Time{}})
		for _, row := range b.claim(10, "a", "b", "c", "d") {
			equal(b, "event of rows that are still due", b.row(row.DeliveryID).EventID, other)
		}
		b.record(running, succeeded)
		equal(b, "taken rows", len(b.take(queued.Message)), 1)
	}},
	{"cancels what the filter selects", func(b *testBundle) {
		b.setup("a", "b")
		rows := b.parcels(2)
		for _, c := range selections(rows) {
			if len(c.want) > 1 {
				continue
			}
			b.cancel(c.filter, len(c.want), 0)
			for _, i := range c.want {
				equal(b, c.name, b.delivery(rows[i].ID).Status, waybill.Cancelled)
			}
		}
		equal(b, "rows left", len(b.rows()), 1)
	}},
	{"cancels no more than the limit, and counts all in progress", func(b *testBundle) {
		b.setup("a")
		b.claimed(1)
		b.parcels(5)
		b.cancel(store.Filter{Limit: 3}, 3, 1)
		b.cancel(store.Filter{Limit: 3}, 2, 1)
	}},
	{"leaves settled deliveries as they are", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			b.settle(status)
		}
		b.unchanged(func() { b.cancel(store.Filter{}, 0, 0) })
	}},
	{"cancels failed deliveries if the filter has that status", func(b *testBundle) {
		b.setup("a", "b")
		b.parcels(1)
		d := b.takeNext("a")
		b.record(d, store.Ack{Status: waybill.Failed, Error: "out of stock"})
		other := b.takeNext("b")
		b.record(other, store.Ack{Status: waybill.Failed})
		b.parcels(1)
		b.cancel(store.Filter{Status: waybill.Failed, Receiver: "a"}, 1, 0)
		b.cancel(store.Filter{Status: waybill.Failed, Receiver: "a"}, 0, 0)
		got := b.delivery(d.ID)
		near(b, "SettledAt", got.SettledAt, b.now())
		equal(b, "cancelled delivery", got, store.Delivery{
			ID: d.ID, EventID: d.Event.ID, Event: parcelEvent, Receiver: "a", Status: waybill.Cancelled, Attempts: 1, MaxAttempts: 20,
			DueAt: d.DueAt, ClaimedBy: workerID, SettledAt: got.SettledAt, LastError: "out of stock",
		})
		var outcomes []string
		for _, attempt := range b.history(store.HistoryFilter{Delivery: d.ID}) {
			outcomes = append(outcomes, attempt.Outcome)
		}
		equal(b, "outcomes", outcomes, []string{"cancelled", "failed"})
		counts := b.counts()
		equal(b, "failed deliveries of each receiver", [2]int64{counts["a failed"].Rows, counts["b failed"].Rows}, [2]int64{0, 1})
		equal(b, "state of the other", b.delivery(other.ID).Status, waybill.Failed)
		errors, err := b.Store.Errors(b.ctx, time.Time{}, time.Time{})
		equal(b, "errors that are still known", len(valueOf(b, errors, err)), 2)
		equal(b, "answer to a repeated ack", b.ack(store.Ack{Message: d.Claim(), Status: waybill.Failed}), []store.AckResult{store.Recorded})
		b.retry(store.Filter{Status: waybill.Failed, Receiver: "a"}, 0)
		b.retry(store.Filter{Status: waybill.Cancelled}, 1)
		equal(b, "attempt after a retry", b.take(messagesOf(b.claim(10, "a"))...)[0].Attempt, 1)
	}},
	{"cancels no more failed deliveries than the limit", func(b *testBundle) {
		b.setup("a")
		b.ack(acksOf(b.take(b.claimed(5)...), store.Ack{Status: waybill.Failed})...)
		b.cancel(store.Filter{Status: waybill.Failed, Limit: 3}, 3, 0)
		b.cancel(store.Filter{Status: waybill.Failed, Limit: 3}, 2, 0)
	}},
	{"belongs to the caller's transaction", func(b *testBundle) {
		b.setup("a")
		b.parcels(1)
		b.unchanged(func() {
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				cancelled, _, err := in.Cancel(ctx, store.Filter{})
				equal(b, "cancelled", valueOf(b, cancelled, err), 1)
				return errRollBack
			})
			if !errors.Is(err, errRollBack) {
				b.Fatal(err)
			}
		})
		equal(b, "rows claimed afterwards", len(b.claim(10, "a")), 1)
	}},
}

func (b *testBundle) cancel(filter store.Filter, wantCancelled, wantBusy int) {
	b.Helper()
	cancelled, busy, err := b.Store.Cancel(b.ctx, filter)
	b.must(err)
	equal(b, fmt.Sprintf("cancelled and busy with filter %+v", filter), [2]int{cancelled, busy}, [2]int{wantCancelled, wantBusy})
}

var retryCases = []testCase{
	{"makes a settled delivery due now, with no attempts spent", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			b.SetClock(-hour)
			b.record(b.running(), store.Ack{Status: waybill.Pending, Deferred: true, Wait: 2 * hour, Error: "deferred"}) // another row
			before := b.settle(status)
			claim := b.lookup(before.ID)[0].Message
			b.SetClock(0)
			b.retry(store.Filter{IDs: []int64{before.ID}, Status: status}, 1)
			row := b.row(before.ID)
			near(b, "due_at", row.DueAt, b.now())
			equal(b, "row that was "+string(status), row, Row{
				ID: before.ID, EventID: before.EventID, Receiver: "a", Status: "pending", MaxAttempts: 20,
				AvailableAt: row.DueAt, DueAt: row.DueAt, ClaimedBy: claim.ClaimedBy, ClaimedAt: claim.ClaimedAt,
			})
			equal(b, "status", b.delivery(before.ID).Status, waybill.Pending)
			equal(b, "attempt", b.take(messagesOf(b.claim(1, "a"))...)[0].Attempt, 1)
		}
	}},
	{"takes the failed deliveries if the filter has no status", func(b *testBundle) {
		b.setup("a")
		failed := b.settle(waybill.Failed).ID
		b.settle(waybill.Succeeded)
		b.settle(waybill.Cancelled)
		b.record(b.running(), store.Ack{Status: waybill.Pending, Wait: hour})
		b.retry(store.Filter{}, 1)
		equal(b, "due rows", claimedIDs(b.claim(10, "a")), []int64{failed})
	}},
	{"ends the backoff of a pending delivery, which keeps its attempts", func(b *testBundle) {
		b.setupDue(waybill.Target{Name: "x"}, waybill.Options{Delay: hour}, "a")
		b.parcels(1)
		d := b.take(messagesOf(b.claim(1, "a"))...)[0]
		b.record(d, store.Ack{Status: waybill.Pending, Wait: hour, Error: "no answer"})
		equal(b, "due rows before", len(b.claim(10, "a", "later")), 0)
		b.retry(store.Filter{Status: waybill.Pending}, 1) // the scheduled one keeps its time
		again := b.take(messagesOf(b.claim(10, "a", "later"))...)
		equal(b, "due rows after", len(again), 1)
		equal(b, "attempt and DueAt", [2]any{again[0].Attempt, again[0].DueAt}, [2]any{2, d.DueAt})
	}},
	{"leaves queued and running deliveries", func(b *testBundle) {
		b.setup("a")
		running := b.running()
		queued := b.claimed(1)[0]
		b.unchanged(func() {
			for _, status := range []waybill.Status{"", waybill.Queued, waybill.Running, waybill.Pending} {
				b.retry(store.Filter{IDs: []int64{running.ID, queued.DeliveryID, noSuchRow}, Status: status}, 0)
			}
		})
	}},
	{"retries what the filter selects", func(b *testBundle) {
		b.setup("a", "b")
		rows := b.parcels(2)
		for _, c := range selections(rows) {
			b.cancel(store.Filter{}, len(b.rows()), 0)
			if c.filter.Status == "" {
				c.filter.Status = waybill.Cancelled
			}
			b.retry(c.filter, len(c.want))
			var want []int64
			for _, i := range c.want {
				want = append(want, rows[i].ID)
			}
			var got []int64
			for _, row := range b.rows() {
				got = append(got, row.ID)
			}
			sameIDs(b, c.name, got, want)
		}
	}},
	{"retries no more than the limit", func(b *testBundle) {
		b.setup("a")
		b.ack(acksOf(b.take(b.claimed(5)...), store.Ack{Status: waybill.Failed})...)
		b.retry(store.Filter{Limit: 3}, 3)
		b.retry(store.Filter{Limit: 3}, 2)
	}},
	{"retries the oldest deliveries first", func(b *testBundle) {
		b.setup("a")
		var ids []int64
		for range 3 {
			ids = append(ids, b.settle(waybill.Failed).ID)
		}
		b.retry(store.Filter{Limit: 2}, 2)
		equal(b, "due rows", claimedIDs(b.claim(10, "a")), ids[:2])
	}},
	{"brings no old claim back, even if the clock is set back", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		ran := b.take(message)[0].Claim()
		b.ack(store.Ack{Message: ran, Status: waybill.Failed})
		b.SetClock(-hour)
		b.retry(store.Filter{}, 1)
		oldClaims := func() {
			equal(b, "taken rows", len(b.take(message, ran)), 0)
			equal(b, "held", b.extend(ran, hour), false)
			equal(b, "released", b.release(0, message, ran), 0)
			acks := []store.Ack{{Message: message, Status: waybill.Failed}, {Message: ran, Status: waybill.Failed}}
			equal(b, "answers to the relay's claim and to the recorded run", b.ack(acks...), []store.AckResult{store.Lost, store.Recorded})
		}
		b.unchanged(oldClaims)
		again := b.claim(1, "a")[0].Message
		if !again.ClaimedAt.After(ran.ClaimedAt) {
			b.Fatalf("claimed at %s, which is not after %s", again.ClaimedAt, ran.ClaimedAt)
		}
		b.unchanged(oldClaims)
	}},
	{"belongs to the caller's transaction", func(b *testBundle) {
		b.setup("a")
		b.settle(waybill.Failed)
		b.unchanged(func() {
			err := b.Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
				retried, err := in.Retry(ctx, store.Filter{})
				equal(b, "retried", valueOf(b, retried, err), 1)
				return errRollBack
			})
			if !errors.Is(err, errRollBack) {
				b.Fatal(err)
			}
		})
	}},
}

func (b *testBundle) retry(filter store.Filter, want int) {
	b.Helper()
	retried, err := b.Store.Retry(b.ctx, filter)
	equal(b, fmt.Sprintf("retried with filter %+v", filter), valueOf(b, retried, err), want)
}

func (b *testBundle) replay(receiver string, filter store.EventFilter, want int) {
	b.Helper()
	created, err := b.Store.Replay(b.ctx, receiver, filter)
	equal(b, fmt.Sprintf("deliveries created with filter %+v", filter), valueOf(b, created, err), want)
}

var deliveriesCases = []testCase{
	{"returns what the filter selects, newest first", func(b *testBundle) {
		b.setup("a", "b")
		rows := b.parcels(2)
		for _, c := range selections(rows) {
			var want []int64
			for _, i := range slices.Backward(c.want) {
				want = append(want, rows[i].ID)
			}
			equal(b, c.name, deliveryIDs(b.find(c.filter)), want)
		}
		equal(b, "first page", deliveryIDs(b.find(store.Filter{Limit: 3})), []int64{rows[3].ID, rows[2].ID, rows[1].ID})
		equal(b, "second page", deliveryIDs(b.find(store.Filter{Limit: 3, Before: rows[1].ID})), []int64{rows[0].ID})
	}},
	{"returns owed and settled deliveries together, by status and error", func(b *testBundle) {
		b.setup("a")
		failed := b.running()
		b.record(failed, store.Ack{Status: waybill.Failed, Error: "connection refused by 10.0.0.7"})
		want := map[waybill.Status]int64{
			waybill.Succeeded: b.settle(waybill.Succeeded).ID,
			waybill.Failed:    failed.ID,
			waybill.Cancelled: b.settle(waybill.Cancelled).ID,
			waybill.Running:   b.running().ID,
			waybill.Queued:    b.claimed(1)[0].DeliveryID,
		}
		rows := b.parcels(1)
		want[waybill.Pending] = rows[len(rows)-1].ID
		for status, id := range want {
			equal(b, string(status), deliveryIDs(b.find(store.Filter{Status: status})), []int64{id})
		}
		equal(b, "deliveries", len(b.find(store.Filter{})), 6)
		equal(b, "deliveries with the error", deliveryIDs(b.find(store.Filter{Error: "refused by"})), []int64{failed.ID})
		equal(b, "deliveries with a pattern as error", len(b.find(store.Filter{Error: "connection%"})), 0)
	}},
	{"shows when a run began, and until when its claim holds", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-hour)
		d := b.running()
		got := b.delivery(d.ID)
		equal(b, "running", [3]time.Time{got.TakenAt, got.LeaseEndsAt, got.AvailableAt},
			[3]time.Time{b.row(d.ID).TakenAt, b.row(d.ID).LeaseExpiresAt, {}})
		b.SetClock(0)
		b.record(d, store.Ack{Status: waybill.Pending, Wait: hour})
		got = b.delivery(d.ID)
		equal(b, "pending", [3]time.Time{got.TakenAt, got.LeaseEndsAt, got.AvailableAt}, [3]time.Time{{}, {}, b.row(d.ID).AvailableAt})
		queued := b.delivery(b.claimed(1)[0].DeliveryID)
		equal(b, "queued", [2]time.Time{queued.TakenAt, queued.LeaseEndsAt}, [2]time.Time{{}, b.row(queued.ID).LeaseExpiresAt})
		settled := b.settle(waybill.Succeeded)
		near(b, "taken_at of a settled one", settled.TakenAt, b.now())
		equal(b, "its lease", settled.LeaseEndsAt, time.Time{})
	}},
	{"returns 100 deliveries without a limit", func(b *testBundle) {
		b.setup("a")
		b.parcels(101)
		equal(b, "deliveries", len(b.find(store.Filter{})), 100)
	}},
}
