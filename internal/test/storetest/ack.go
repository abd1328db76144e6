package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// outcomes are all that a run can do to its row.
var outcomes = []struct {
	name    string
	ack     store.Ack
	history string // the outcome in the history
	counted int    // attempts
}{
	{"a success", store.Ack{Status: waybill.Succeeded, Answer: "200 OK"}, "succeeded", 1},
	{"a failure for good", store.Ack{Status: waybill.Failed, Error: "out of attempts"}, "failed", 1},
	{"a failure", store.Ack{Status: waybill.Pending, Wait: 90 * time.Second, Answer: "503 Busy", Error: "no answer"}, "retry", 1},
	{"a failure without a wait", store.Ack{Status: waybill.Pending, Error: "no answer"}, "retry", 1},
	{"a deferral", store.Ack{Status: waybill.Pending, Deferred: true, Wait: 3 * time.Minute, Error: "deferred for 3m0s"}, "deferred", 0},
	{"a deferral that counts", store.Ack{Status: waybill.Pending, Deferred: true, Counts: true, Wait: time.Minute, Error: "deferred for 1m0s"}, "deferred", 1},
	{"a deferral after the last attempt", store.Ack{Status: waybill.Failed, Deferred: true, Counts: true, Error: "deferred for 1m0s"}, "failed", 1},
}

var ackCases = slices.Concat(outcomeCases(), []testCase{
	{"records an outcome after the lease if no relay has claimed the row again", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.SetClock(hour)
		b.record(d, store.Ack{Status: waybill.Succeeded})
	}},
	{"lets a relay fail a row that no worker took", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		ack := store.Ack{Message: message, Status: waybill.Failed, Error: "lost 10 runs"}
		equal(b, "answer", b.ack(ack)[0], store.Recorded)
		d := b.delivery(message.DeliveryID)
		equal(b, "status, error and attempts", [3]any{d.Status, d.LastError, d.Attempts}, [3]any{waybill.Failed, "lost 10 runs", 0})
		equal(b, "taken_at", b.history(store.HistoryFilter{Delivery: d.ID})[0].TakenAt, time.Time{})
	}},
	{"records each outcome of a batch on its own row", func(b *testBundle) {
		b.setup("a", "b")
		taken := b.take(b.claimed(20)...)
		acks := make([]store.Ack, len(taken))
		for i, d := range taken {
			acks[i] = outcomes[i%len(outcomes)].ack
			acks[i].Message, acks[i].Error = d.Claim(), fmt.Sprintf("error %d", i)
		}
		const lost = 5
		acks[lost].ClaimedAt = acks[lost].ClaimedAt.Add(time.Microsecond)
		want := b.row(taken[lost].ID)
		results := b.ack(acks...)
		for i, ack := range acks {
			if i == lost {
				equal(b, "answer to the wrong claim", results[i], store.Lost)
				equal(b, "its row", b.row(ack.DeliveryID), want)
				continue
			}
			equal(b, fmt.Sprintf("answer %d", i), results[i], store.Recorded)
			d := b.delivery(ack.DeliveryID)
			equal(b, "status and error", [2]any{d.Status, d.LastError}, [2]any{ack.Status, ack.Error})
		}
	}},
	{"is recorded if it is repeated after a lost answer", func(b *testBundle) {
		b.setup("a")
		taken := b.take(b.claimed(len(outcomes))...)
		acks := make([]store.Ack, len(taken))
		want := make([]store.AckResult, len(taken))
		for i, d := range taken {
			acks[i] = outcomes[i].ack
			acks[i].Message, want[i] = d.Claim(), store.Recorded
		}
		equal(b, "first answers", b.ack(acks...), want)
		b.unchanged(func() { equal(b, "second answers", b.ack(acks...), want) })
		b.SetClock(hour)
		b.take(messagesOf(b.claim(10, "a"))...)
		b.unchanged(func() { equal(b, "answers after the next take", b.ack(acks...), want) })
	}},
	{"is recorded once if it is twice in a batch", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		ack := store.Ack{Message: d.Claim(), Status: waybill.Pending}
		equal(b, "answers", b.ack(ack, ack), []store.AckResult{store.Recorded, store.Recorded})
		equal(b, "attempts", b.row(d.ID).Attempts, 1)
		equal(b, "history", len(b.history(store.HistoryFilter{Delivery: d.ID})), 1)
	}},
	{"is compared with its own claim if a batch has two runs of a row", func(b *testBundle) {
		b.setup("a")
		first := b.running()
		b.SetClock(hour)
		second := b.take(messagesOf(b.expired("a"))...)[0]
		acks := []store.Ack{{Message: first.Claim(), Status: waybill.Failed}, {Message: second.Claim(), Status: waybill.Succeeded}}
		equal(b, "answers", b.ack(acks...), []store.AckResult{store.Lost, store.Recorded})
		equal(b, "status", b.delivery(first.ID).Status, waybill.Succeeded)
	}},
	{"cleans any error text and answer", func(b *testBundle) {
		b.setup("a")
		texts := []string{"plain", "nul \x00 and \xff\xfe", "日本語 😀 'quoted' \"\\", strings.Repeat("ü", 5000), ""}
		taken := b.take(b.claimed(len(texts))...)
		acks := make([]store.Ack, len(texts))
		for i, text := range texts {
			acks[i] = store.Ack{Message: taken[i].Claim(), Status: waybill.Failed, Answer: text, Error: text}
		}
		b.ack(acks...)
		for i, text := range texts {
			got := b.delivery(taken[i].ID)
			equal(b, "last error and answer", [2]string{got.LastError, got.Answer}, [2]string{stored.CleanText(text), stored.CleanText(text)})
		}
	}},
	{"remembers the first of several deferrals until a run ends in another way", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		equal(b, "DeferredAt of the first run", d.DeferredAt, time.Time{})
		next := func(ack store.Ack) *waybill.Delivery {
			b.record(d, ack)
			return b.take(messagesOf(b.claim(1, "a"))...)[0]
		}
		deferral := store.Ack{Status: waybill.Pending, Deferred: true}
		d = next(deferral)
		first := d.DeferredAt
		near(b, "DeferredAt", first, b.now())
		b.SetClock(hour)
		d = next(deferral)
		equal(b, "DeferredAt after the second deferral", d.DeferredAt, first)
		equal(b, "attempt", d.Attempt, 1)
		deferral.Counts = true
		d = next(deferral)
		equal(b, "DeferredAt after a deferral that counts", d.DeferredAt, first)
		equal(b, "attempt", d.Attempt, 2)
		d = next(store.Ack{Status: waybill.Pending})
		equal(b, "DeferredAt after a failure", d.DeferredAt, time.Time{})
		equal(b, "attempt", d.Attempt, 3)
	}},
	{"waits by the database's clock", func(b *testBundle) {
		b.setup("a")
		b.record(b.running(), store.Ack{Status: waybill.Pending, Wait: 10 * time.Minute})
		b.SetClock(9 * time.Minute)
		equal(b, "rows before", len(b.claim(1, "a")), 0)
		b.SetClock(11 * time.Minute)
		equal(b, "rows after", len(b.claim(1, "a")), 1)
	}},
	{"answers busy for a locked row and records the others", func(b *testBundle) {
		b.setup("a")
		if !b.RowLocks {
			return
		}
		acks := acksOf(b.take(b.claimed(3)...), store.Ack{Status: waybill.Succeeded})
		err := b.second().Store.Transaction(b.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
			held, err := in.Extend(ctx, acks[1].Message, hour)
			equal(b, "held", valueOf(b, held, err), true)
			equal(b, "answers", b.ack(acks...), []store.AckResult{store.Recorded, store.Busy, store.Recorded})
			return errRollBack
		})
		if !errors.Is(err, errRollBack) {
			b.Fatal(err)
		}
		equal(b, "answers without the lock", b.ack(acks...), []store.AckResult{store.Recorded, store.Recorded, store.Recorded})
	}},
	{"records each run once if four stores send the same acks in other orders", func(b *testBundle) {
		b.setup("a")
		acks := acksOf(b.take(b.claimed(100)...), store.Ack{Status: waybill.Pending, Error: "no answer"})
		var wg sync.WaitGroup
		for i := range 4 {
			other, left := b.second(), slices.Clone(acks)
			if i%2 == 1 {
				slices.Reverse(left)
			}
			wg.Go(func() {
				for len(left) > 0 {
					yield()
					results, err := other.Store.Ack(b.ctx, left)
					if err != nil || slices.Contains(results, store.Lost) {
						b.Errorf("got %v and error %v", results, err)
						return
					}
					var busy []store.Ack
					for j, result := range results {
						if result == store.Busy {
							busy = append(busy, left[j])
						}
					}
					left = busy
				}
			})
		}
		wg.Wait()
		equal(b, "history", len(b.history(store.HistoryFilter{Limit: 1000})), 100)
		for _, row := range b.rows() {
			equal(b, "attempts", row.Attempts, 1)
		}
	}},
	{"accepts no acks", func(b *testBundle) {
		b.setup("a")
		b.ack()
	}},
})

func outcomeCases() (cases []testCase) {
	for _, o := range outcomes {
		cases = append(cases, testCase{"records " + o.name, func(b *testBundle) {
			b.setup("a")
			d := b.secondRun()
			before := b.row(d.ID)
			b.record(d, o.ack)
			b.wantOutcome(before, o.ack, 1+o.counted)
			attempts := b.history(store.HistoryFilter{Delivery: d.ID})
			equal(b, "attempts in the history", len(attempts), 2)
			near(b, "ended_at", attempts[0].EndedAt, b.now())
			equal(b, "last attempt", attempts[0], store.Attempt{
				DeliveryID: d.ID, EventID: d.Event.ID, Receiver: "a", Outcome: o.history, Attempts: 1 + o.counted,
				DueAt: d.DueAt, EnqueuedAt: before.EnqueuedAt, TakenAt: before.TakenAt, EndedAt: attempts[0].EndedAt,
				Worker: workerID, Answer: o.ack.Answer, Error: o.ack.Error,
			})
		}}, testCase{"changes nothing without the claim: " + o.name, func(b *testBundle) {
			b.setup("a")
			messages := b.withoutClaim()
			ran := b.secondRun().Claim()
			b.SetClock(hour)
			b.expired("a")
			messages = append(messages, ran)
			b.unchanged(func() {
				for i, message := range messages {
					ack := o.ack
					ack.Message = message
					equal(b, fmt.Sprintf("ack %d", i), b.ack(ack)[0], store.Lost)
				}
			})
		}})
	}
	return cases
}

// secondRun returns the second run of a delivery, after a failure.
func (b *testBundle) secondRun() *waybill.Delivery {
	b.Helper()
	d := b.running()
	b.record(d, store.Ack{Status: waybill.Pending, Error: "at first"})
	for _, row := range b.claim(100, "a") {
		if row.DeliveryID == d.ID {
			return b.take(row.Message)[0]
		}
	}
	b.Fatalf("delivery %d was not claimed again", d.ID)
	return nil
}

// wantOutcome compares a row, or what the history has of it, with an outcome.
func (b *testBundle) wantOutcome(before Row, ack store.Ack, attempts int) {
	b.Helper()
	now := b.now()
	if ack.Status.Settled() {
		for _, row := range b.rows() {
			if row.ID == before.ID {
				b.Fatalf("settled row %+v is still in table delivery", row)
			}
		}
		got := b.delivery(before.ID)
		near(b, "SettledAt", got.SettledAt, now)
		equal(b, "delivery", got, store.Delivery{
			ID: before.ID, EventID: before.EventID, Event: parcelEvent, Receiver: before.Receiver, Status: ack.Status,
			Attempts: attempts, MaxAttempts: before.MaxAttempts, DueAt: before.DueAt, ClaimedBy: workerID,
			TakenAt: before.TakenAt, SettledAt: got.SettledAt, Answer: ack.Answer, LastError: ack.Error,
		})
		return
	}
	row := b.row(before.ID)
	near(b, "available_at", row.AvailableAt, now.Add(ack.Wait))
	want := before
	want.Status, want.LastError, want.LeaseExpiresAt, want.AvailableAt = "pending", ack.Error, time.Time{}, row.AvailableAt
	want.Attempts, want.Starts = attempts, attempts
	if ack.Deferred {
		near(b, "deferred_at", row.DeferredAt, now)
		want.DeferredAt = row.DeferredAt
	}
	equal(b, "row", row, want)
}
