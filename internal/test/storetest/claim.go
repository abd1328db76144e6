package storetest

import (
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var claimCases = []testCase{
	{"gives the row to the relay", func(b *testBundle) {
		b.setup("a")
		want := b.parcels(1)[0]
		claimed := b.claim(10, "a")
		row, now := b.row(want.ID), b.now()
		near(b, "claimed_at", row.ClaimedAt, now)
		near(b, "enqueued_at", row.EnqueuedAt, now)
		near(b, "lease_expires_at", row.LeaseExpiresAt, now.Add(queueLease))
		want.Status, want.ClaimedBy = "claimed", relayID
		want.ClaimedAt, want.EnqueuedAt, want.LeaseExpiresAt = row.ClaimedAt, row.EnqueuedAt, row.LeaseExpiresAt
		equal(b, "row", row, want)
		equal(b, "answer", claimed, []store.Claimed{{Message: row.message(), Receiver: "a", DueAt: optionalDue(claimed, row)}})
	}},
	{"takes the oldest rows first, up to the limit", func(b *testBundle) {
		b.setup("a", "b")
		for _, offset := range []time.Duration{-1 * hour, -3 * hour, -2 * hour} {
			b.SetClock(offset)
			b.parcels(2)
		}
		b.SetClock(0)
		rows := b.rows() // an hour old: a b a b, three hours: a b a b, two hours: a b a b
		var got, want []int64
		for _, i := range []int{4, 5, 6, 7, 8, 9, 10, 11, 0, 1, 2, 3} {
			want = append(want, rows[i].ID)
		}
		for _, c := range []struct{ limit, rows int }{{5, 5}, {3, 3}, {0, 0}, {100, 4}, {100, 0}} {
			claimed := b.claim(c.limit, "a", "b")
			equal(b, "number of rows", len(claimed), c.rows)
			got = append(got, claimedIDs(claimed)...)
		}
		equal(b, "order", got, want)
	}},
	{"keeps the order of one receiver", func(b *testBundle) {
		b.setup("a")
		var want []int64
		for i := range 3 {
			b.SetClock(-time.Duration(i+1) * hour)
			rows := b.parcels(1)
			want = slices.Insert(want, 0, rows[len(rows)-1].ID)
		}
		b.SetClock(0)
		equal(b, "order", claimedIDs(b.claim(10, "a")), want)
	}},
	{"takes rows of the requested receivers only", func(b *testBundle) {
		b.setup("a", "b", "c", "d")
		b.parcels(5)
		equal(b, "rows of b", len(b.claim(100, "b")), 5)
		claimed := b.claim(100, "a", "b", "d", "unknown")
		equal(b, "rows of a and d", len(claimed), 10)
		for _, row := range claimed {
			if row.Receiver != "a" && row.Receiver != "d" {
				b.Fatalf("claimed a row of receiver %s", row.Receiver)
			}
		}
		equal(b, "rows of no receiver", len(b.claim(100)), 0)
		equal(b, "pending rows of c", len(b.find(store.Filter{Receiver: "c", Status: waybill.Pending})), 5)
	}},
	{"accepts a receiver twice in a request", func(b *testBundle) {
		b.setup("a")
		b.parcels(3)
		equal(b, "rows", len(b.claim(100, "a", "a")), 3)
	}},
	{"takes a failed row again after its wait", func(b *testBundle) {
		b.setup("a")
		b.record(b.running(), store.Ack{Status: waybill.Pending, Wait: time.Minute})
		equal(b, "rows before", len(b.claim(10, "a")), 0)
		b.SetClock(2 * time.Minute)
		claimed := b.claim(10, "a")
		equal(b, "rows after", len(claimed), 1)
		equal(b, "lost runs", claimed[0].LostRuns, 0)
	}},
	{"never takes a claimed or settled row", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			b.settle(status)
		}
		b.claimed(1)
		b.unchanged(func() { equal(b, "rows", len(b.claim(10, "a")), 0) })
	}},
	{"gives no row to two relays", func(b *testBundle) {
		b.setup("a", "b")
		b.parcels(300)
		b.claimFromManyStores(600, false)
	}},
	{"never repeats claimed_at on a row, even if the clock is set back", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-9 * hour)
		b.parcels(1)
		b.SetClock(0)
		last := b.claim(1, "a")[0].Message
		later := func(what string, claimed waybill.Message) {
			b.Helper()
			if !claimed.ClaimedAt.After(last.ClaimedAt) {
				b.Fatalf("%s at %s, which is not after %s", what, claimed.ClaimedAt, last.ClaimedAt)
			}
			last = claimed
		}
		for range 3 {
			equal(b, "released", b.release(0, last), 1)
			b.SetClock(-hour)
			claimed := b.claim(1, "a")
			equal(b, "rows", len(claimed), 1)
			later("claimed", claimed[0].Message)
		}
		d := b.take(last)[0]
		later("taken", d.Claim())
		b.record(d, store.Ack{Status: waybill.Pending})
		b.SetClock(-hour / 2)
		later("claimed", b.claim(10, "a")[0].Message)
	}},
}

// claimFromManyStores claims rows of receivers a and b from several stores at once, until
// all of them are claimed. It fails the test if two stores get the same row.
func (b *testBundle) claimFromManyStores(rows int, expired bool) {
	b.Helper()
	var (
		mu    sync.Mutex
		owner = map[int64]int{}
		wg    sync.WaitGroup
	)
	request := store.ClaimRequest{Relay: relayID, Receivers: []string{"a", "b"}, Limit: 7, Lease: 3 * hour, Expired: expired}
	claim := func(i int, st store.Store) (done bool) {
		claimed, err := st.Claim(b.ctx, request)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			b.Error(err)
		}
		for _, row := range claimed {
			if first, ok := owner[row.DeliveryID]; ok {
				b.Errorf("delivery %d was claimed by store %d and by store %d", row.DeliveryID, first, i)
			}
			owner[row.DeliveryID] = i
		}
		return len(owner) == rows || b.Failed()
	}
	for i := range 3 {
		other := b.second()
		if expired {
			other.SetClock(hour)
		}
		wg.Go(func() {
			for !claim(i, other.Store) {
				yield()
			}
		})
	}
	wg.Wait()
	equal(b, "claimed rows", len(owner), rows)
}

// expiredAfter claims expired rows of receiver a, except those with a message that may still
// be queued.
func (b *testBundle) expiredAfter(maxWait time.Duration, passed time.Time) []int64 {
	b.Helper()
	rows, err := b.Store.Claim(b.ctx, store.ClaimRequest{
		Relay: relayID, Receivers: []string{"a"}, Limit: 100, Lease: queueLease, Expired: true, MaxWait: maxWait, Passed: passed,
	})
	return claimedIDs(valueOf(b, rows, err))
}

var releaseCases = []testCase{
	{"writes its reason on the row, and not into the history", releaseWithReason},
	{"makes the row pending and keeps its claim", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		want := b.row(message.DeliveryID)
		equal(b, "released", b.release(0, message), 1)
		want.Status, want.EnqueuedAt, want.LeaseExpiresAt = "pending", time.Time{}, time.Time{}
		equal(b, "row", b.row(want.ID), want)
		b.SetClock(hour)
		equal(b, "expired rows", len(b.expired("a")), 0)
	}},
	{"keeps the row's place, before rows that are much newer", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-hour)
		old := b.parcels(2)
		b.SetClock(0)
		b.parcels(3)
		claimed := b.claim(3, "a")
		equal(b, "released", b.release(0, claimed[1].Message), 1)
		again := b.claim(2, "a")
		equal(b, "claimed rows", claimedIDs(again), []int64{old[1].ID, b.rows()[3].ID})
		equal(b, "lost runs", again[0].LostRuns, 0)
	}},
	{"waits for the delay", func(b *testBundle) {
		b.setup("a")
		message := b.claimed(1)[0]
		b.release(time.Minute, message)
		equal(b, "rows before", len(b.claim(1, "a")), 0)
		near(b, "available_at", b.row(message.DeliveryID).AvailableAt, b.now().Add(time.Minute))
		b.SetClock(2 * time.Minute)
		equal(b, "rows after", len(b.claim(1, "a")), 1)
	}},
	{"compares a row with all of its claims in the batch", func(b *testBundle) {
		b.setup("a")
		old := b.claimed(1)[0]
		b.release(0, old)
		again := b.claim(1, "a")[0].Message
		equal(b, "released", b.release(0, old, again), 1)
		equal(b, "status", b.row(old.DeliveryID).Status, "pending")
	}},
	{"does not count the run", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		equal(b, "starts before", b.row(d.ID).Starts, 1)
		for want := 1; want >= 0; want-- {
			equal(b, "released", b.release(0, d.Claim()), want)
			row := b.row(d.ID)
			equal(b, "starts and attempts", [2]int{row.Starts, row.Attempts}, [2]int{0, 0})
			equal(b, "enqueued_at and taken_at", [2]time.Time{row.EnqueuedAt, row.TakenAt}, [2]time.Time{})
		}
	}},
	{"changes nothing without the claim", func(b *testBundle) {
		b.setup("a")
		messages := b.withoutClaim()
		b.unchanged(func() { equal(b, "released", b.release(0, messages...), 0) })
		equal(b, "released of no rows", b.release(0), 0)
	}},
}

// withoutClaim returns messages that hold no row. They have another relay or another time,
// or their row was released, was claimed again, has settled, was never claimed or does not
// exist.
func (b *testBundle) withoutClaim() []waybill.Message {
	b.Helper()
	messages := b.claimed(6)
	messages[0].ClaimedBy = "relay:2"
	messages[1].ClaimedAt = messages[1].ClaimedAt.Add(time.Microsecond)
	messages[2].ClaimedAt = messages[2].ClaimedAt.Add(-time.Microsecond)
	b.release(0, messages[3])
	equal(b, "rows claimed again", len(b.claim(10, "a")), 1)
	b.record(b.take(messages[4])[0], store.Ack{Status: waybill.Succeeded})
	b.release(0, messages[5])
	rows := b.parcels(1)
	pending := rows[len(rows)-1].message()
	return append(messages, pending, waybill.Message{DeliveryID: noSuchRow, ClaimedBy: relayID, ClaimedAt: messages[0].ClaimedAt})
}

// optionalDue returns the DueAt that the claim of a row has to have, given that a store may leave it out.
func optionalDue(claimed []store.Claimed, row Row) time.Time {
	if len(claimed) == 0 || claimed[0].DueAt.IsZero() {
		return time.Time{}
	}
	return row.DueAt
}
