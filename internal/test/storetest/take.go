package storetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var takeCases = []testCase{
	{"gives the row to the worker", func(b *testBundle) {
		b.setup("a")
		event := b.fire(parcel{N: 7, Note: "fragile"})[0]
		message := b.claim(1, "a")[0].Message
		want := b.row(message.DeliveryID)
		taken := b.take(message)
		equal(b, "taken rows", len(taken), 1)
		row, now := b.row(want.ID), b.now()
		near(b, "taken_at", row.TakenAt, now)
		near(b, "lease_expires_at", row.LeaseExpiresAt, now.Add(runLease))
		if !row.ClaimedAt.After(message.ClaimedAt) {
			b.Fatalf("claimed_at %s is not after that of the relay, %s", row.ClaimedAt, message.ClaimedAt)
		}
		want.ClaimedBy, want.ClaimedAt, want.TakenAt, want.LeaseExpiresAt = workerID, row.ClaimedAt, row.TakenAt, row.LeaseExpiresAt
		want.Starts = 1
		equal(b, "row", row, want)

		recorded := taken[0].Event.RecordedAt
		near(b, "recorded_at", recorded, now)
		equal(b, "event", *taken[0].Event, waybill.Event{
			ID: event, UID: taken[0].Event.UID, Name: parcelEvent, Version: 1, Payload: []byte(`{"n":7,"note":"fragile"}`),
			RecordedAt: recorded, OccurredAt: recorded, CorrelationID: taken[0].Event.CorrelationID,
		})
		taken[0].Event = nil
		equal(b, "delivery", *taken[0], waybill.Delivery{
			ID: row.ID, Receiver: "a", Attempt: 1, MaxAttempts: 20, DueAt: row.DueAt, EnqueuedAt: row.EnqueuedAt,
			ClaimedBy: workerID, ClaimedAt: row.ClaimedAt, Lease: runLease,
		})
	}},
	{"gives each row its receiver's lease", func(b *testBundle) {
		leases := map[string]time.Duration{"quick": 15 * time.Second, "slow": 2 * hour, "odd": 1234567 * time.Microsecond}
		waybill.Declare[parcel](b.reg, parcelEvent)
		for key, lease := range leases {
			waybill.On(b.reg, key, func(context.Context, parcel) error { return nil }, waybill.Options{Lease: lease})
		}
		b.setup()
		taken := b.take(b.claimed(1)...)
		equal(b, "taken rows", len(taken), 3)
		for _, d := range taken {
			equal(b, "lease of the run", d.Lease, leases[d.Receiver])
			row := b.row(d.ID)
			equal(b, "lease of the row", row.LeaseExpiresAt, row.TakenAt.Add(leases[d.Receiver]))
		}
	}},
	{"takes nothing without the claim", func(b *testBundle) {
		b.setup("a")
		messages := b.withoutClaim()
		b.unchanged(func() {
			equal(b, "taken rows", len(b.take(messages...)), 0)
			equal(b, "taken rows of no messages", len(b.take()), 0)
		})
	}},
	{"compares each row with its own message only", func(b *testBundle) {
		b.setup("a")
		b.parcels(2)
		first := b.claim(1, "a")[0].Message
		b.SetClock(time.Second)
		second := b.claim(1, "a")[0].Message
		if first.ClaimedAt.Equal(second.ClaimedAt) {
			b.Fatal("both rows have the same claimed_at, so the test shows nothing")
		}
		first.ClaimedAt, second.ClaimedAt = second.ClaimedAt, first.ClaimedAt
		b.unchanged(func() { equal(b, "taken rows", len(b.take(first, second)), 0) })
	}},
	{"takes a row once", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		equal(b, "taken rows", len(b.take(message)), 1)
		b.unchanged(func() {
			equal(b, "rows taken again", len(b.take(message)), 0)
			equal(b, "rows taken by another worker", len(b.takeAs("worker:2", message)), 0)
		})
	}},
	{"gives each row to one of four workers", func(b *testBundle) {
		b.setup("a")
		messages := b.claimed(40)
		var won atomic.Int64
		var wg sync.WaitGroup
		for i := range 4 {
			other, order := b.second(), slices.Clone(messages)
			if i%2 == 1 {
				slices.Reverse(order)
			}
			wg.Go(func() {
				for _, message := range order {
					taken, err := other.Store.Take(b.ctx, waybill.TakeRequest{Worker: fmt.Sprintf("worker:%d", i), Messages: []waybill.Message{message}})
					if err != nil {
						b.Error(err)
						return
					}
					won.Add(int64(len(taken)))
				}
			})
		}
		wg.Wait()
		equal(b, "taken rows", won.Load(), int64(len(messages)))
		for _, row := range b.rows() {
			equal(b, "starts", row.Starts, 1)
		}
	}},
	{"takes a row with an expired lease if no relay has claimed it again", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		b.SetClock(hour)
		equal(b, "taken rows", len(b.take(message)), 1)
	}},
	{"refuses the old message after a relay has claimed the row again", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		b.SetClock(hour)
		again := b.expired("a")[0].Message
		b.unchanged(func() { equal(b, "rows taken with the old message", len(b.take(message)), 0) })
		equal(b, "rows taken with the new message", len(b.take(again)), 1)
	}},
	{"leaves rows of undeclared receivers", func(b *testBundle) {
		b.setup("a", "b")
		messages := b.claimed(1)
		reg := waybill.NewRegistry("shop")
		b.declare(reg, "b")
		other := b.Second(b.T, reg, "")
		taken, err := other.Store.Take(b.ctx, waybill.TakeRequest{Worker: workerID, Messages: messages})
		equal(b, "taken rows", len(valueOf(b, taken, err)), 1)
		equal(b, "receiver", taken[0].Receiver, "b")
		b.unchanged(func() {
			answers, err := waybill.Take(b.ctx, other.Store, waybill.TakeRequest{Worker: workerID, Messages: messages[:1]})
			b.must(err)
			equal(b, "refusal", answers[0].Refusal, waybill.RefusedHere)
		})
	}},
	{"takes a hundred rows of a hundred claims", func(b *testBundle) {
		b.setup("a", "b")
		b.parcels(50)
		var messages []waybill.Message
		for range 100 {
			messages = append(messages, messagesOf(b.claim(1, "a", "b"))...)
		}
		messages[17].ClaimedAt = messages[17].ClaimedAt.Add(time.Microsecond)
		taken := b.take(messages...)
		equal(b, "taken rows", len(taken), 99)
		equal(b, "starts of the other row", b.row(messages[17].DeliveryID).Starts, 0)
		for i, result := range b.ack(acksOf(taken, store.Ack{Status: waybill.Succeeded})...) {
			equal(b, fmt.Sprintf("ack %d", i), result, store.Recorded)
		}
	}},
	{"shares one event among its deliveries", func(b *testBundle) {
		b.setup("a", "b", "c")
		taken := b.take(b.claimed(1)...)
		equal(b, "taken rows", len(taken), 3)
		if taken[0].Event != taken[1].Event || taken[0].Event != taken[2].Event {
			b.Fatal("the deliveries of one event have copies of it")
		}
	}},
	{"counts attempts by their outcomes", func(b *testBundle) {
		b.setup("a")
		b.parcels(1)
		for attempt := 1; attempt <= 3; attempt++ {
			d := b.take(messagesOf(b.claim(1, "a"))...)[0]
			equal(b, "attempt", d.Attempt, attempt)
			b.record(d, store.Ack{Status: waybill.Pending})
		}
	}},
	{"leaves out a row that has to run alone if the worker runs other receivers", func(b *testBundle) {
		b.setup("a")
		beside := func(messages ...waybill.Message) []*waybill.Delivery {
			taken, err := b.Store.Take(b.ctx, waybill.TakeRequest{Worker: workerID, Messages: messages, Beside: true})
			return valueOf(b, taken, err)
		}
		message := b.claimed(1)[0]
		for lost := 1; lost <= store.AloneAfter; lost++ {
			equal(b, "rows before", len(beside(message)), 1)
			b.SetClock(time.Duration(lost) * hour)
			message = b.expired("a")[0].Message
		}
		other := b.claimed(1)[0]
		taken := beside(message, other)
		equal(b, "rows beside others", len(taken), 1)
		equal(b, "id", taken[0].ID, other.DeliveryID)
		equal(b, "lost runs", b.lookup(message.DeliveryID)[0].LostRuns, store.AloneAfter)
		equal(b, "rows alone", len(b.take(message)), 1)
	}},
}

func acksOf(deliveries []*waybill.Delivery, ack store.Ack) []store.Ack {
	acks := make([]store.Ack, len(deliveries))
	for i, d := range deliveries {
		acks[i] = ack
		acks[i].Message = d.Claim()
	}
	return acks
}

var lookupCases = []testCase{
	{"returns the state of owed rows", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		queued := b.claimed(1)[0]
		b.parcels(1)
		running, waiting, fresh := b.row(d.ID), b.row(queued.DeliveryID), b.rows()[2]
		sameRows(b, b.lookup(d.ID, noSuchRow, queued.DeliveryID, fresh.ID),
			waybill.Row{
				Message: d.Claim(), Receiver: "a", Status: waybill.Running, EnqueuedAt: running.EnqueuedAt, TakenAt: running.TakenAt,
			},
			waybill.Row{Message: queued, Receiver: "a", Status: waybill.Queued, EnqueuedAt: waiting.EnqueuedAt},
			waybill.Row{Message: waybill.Message{DeliveryID: fresh.ID}, Receiver: "a", Status: waybill.Pending},
		)
		equal(b, "rows of no ids", len(b.lookup()), 0)
	}},
	{"returns the state of settled rows from the history", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed} {
			d := b.running()
			row := b.row(d.ID)
			b.record(d, store.Ack{Status: status})
			sameRows(b, b.lookup(d.ID),
				waybill.Row{Message: d.Claim(), Receiver: "a", Status: status, EnqueuedAt: row.EnqueuedAt, TakenAt: row.TakenAt})
		}
		id := b.settle(waybill.Cancelled).ID
		sameRows(b, b.lookup(id), waybill.Row{Message: waybill.Message{DeliveryID: id}, Receiver: "a", Status: waybill.Cancelled})
	}},
	{"returns the last state of a row that was settled, retried and settled again", func(b *testBundle) {
		b.setup("a")
		id := b.settle(waybill.Failed).ID
		b.retry(store.Filter{IDs: []int64{id}}, 1)
		equal(b, "status after the retry", b.lookup(id)[0].Status, waybill.Pending)
		b.record(b.take(messagesOf(b.claim(1, "a"))...)[0], store.Ack{Status: waybill.Succeeded})
		found := b.lookup(id)
		equal(b, "rows", len(found), 1)
		equal(b, "status", found[0].Status, waybill.Succeeded)
	}},
	{"explains why a message was refused", func(b *testBundle) {
		b.setup("a")
		messages := b.claimed(8)
		want := []waybill.Refusal{
			"", waybill.RefusedReclaimed, waybill.RefusedTaken, waybill.RefusedSettled,
			waybill.RefusedMissing, waybill.RefusedReclaimed, waybill.RefusedTaken, waybill.RefusedMissing,
		}
		taken := b.take(messages[2], messages[3], messages[6])
		equal(b, "taken rows", len(taken), 3)
		for _, d := range taken {
			switch d.ID {
			case messages[3].DeliveryID:
				b.record(d, store.Ack{Status: waybill.Succeeded})
			case messages[6].DeliveryID:
				b.record(d, store.Ack{Status: waybill.Pending, Wait: hour})
			}
		}
		messages[4].DeliveryID = noSuchRow
		b.release(0, messages[1])
		equal(b, "rows claimed again", len(b.claim(10, "a")), 1)
		b.release(0, messages[5])
		messages[7].ClaimedBy = ""
		answers, err := waybill.Take(b.ctx, b.Store, waybill.TakeRequest{Worker: workerID, Messages: messages})
		b.must(err)
		for i, answer := range answers {
			equal(b, fmt.Sprintf("refusal of message %d", i), answer.Refusal, want[i])
			equal(b, fmt.Sprintf("message %d was taken", i), answer.Delivery != nil, want[i] == "")
		}
	}},
	{"explains the refusal of a copy in the same batch", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		answers, err := waybill.Take(b.ctx, b.Store, waybill.TakeRequest{Worker: workerID, Messages: []waybill.Message{message, message}})
		b.must(err)
		equal(b, "refusals", [2]waybill.Refusal{answers[0].Refusal, answers[1].Refusal}, [2]waybill.Refusal{"", waybill.RefusedTaken})
	}},
}

func (b *testBundle) lookup(ids ...int64) []waybill.Row {
	b.Helper()
	found, err := b.Store.Lookup(b.ctx, ids)
	return valueOf(b, found, err)
}

// sameRows compares without regard to order.
func sameRows(b *testBundle, got []waybill.Row, want ...waybill.Row) {
	b.Helper()
	byID := func(x, y waybill.Row) int { return int(x.DeliveryID - y.DeliveryID) }
	slices.SortFunc(got, byID)
	slices.SortFunc(want, byID)
	equal(b, "rows", got, want)
}

var extendCases = []testCase{
	{"changes the lease and nothing else", func(b *testBundle) {
		b.setup("a", "b")
		taken := b.take(b.claimed(1)...)
		want := b.rows()
		equal(b, "held", b.extend(taken[0].Claim(), 2*hour), true)
		row := b.row(taken[0].ID)
		near(b, "lease_expires_at", row.LeaseExpiresAt, b.now().Add(2*hour))
		for i := range want {
			if want[i].ID == row.ID {
				want[i].LeaseExpiresAt = row.LeaseExpiresAt
			}
		}
		equal(b, "rows", b.rows(), want)
	}},
	{"extends an expired lease if no relay has claimed the row again", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		b.SetClock(hour)
		equal(b, "held", b.extend(d.Claim(), time.Minute), true)
		equal(b, "expired rows", len(b.expired("a")), 0)
	}},
	{"changes nothing without the claim", func(b *testBundle) {
		b.setup("a")
		messages := b.withoutClaim()
		b.unchanged(func() {
			for i, message := range messages {
				equal(b, fmt.Sprintf("held by message %d", i), b.extend(message, hour), false)
			}
		})
	}},
}
