package storetest

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

var expiredCases = []testCase{
	{"takes a row when its lease has expired", func(b *testBundle) {
		b.setup("a")
		b.parcels(3)
		claimed := b.claim(2, "a")
		b.unchanged(func() { equal(b, "rows at once", len(b.expired("a")), 0) })
		b.SetClock(queueLease - time.Minute)
		equal(b, "rows shortly before", len(b.expired("a")), 0)
		b.SetClock(queueLease + time.Minute)
		sameIDs(b, "rows after", claimedIDs(b.expired("a")), claimedIDs(claimed))
		equal(b, "rows again", len(b.expired("a")), 0)
	}},
	{"gives the row to the relay", func(b *testBundle) {
		b.setup("a")
		want := b.row(b.running().ID)
		b.SetClock(hour)
		claimed := b.expired("a")
		row, now := b.row(want.ID), b.now()
		near(b, "claimed_at", row.ClaimedAt, now)
		near(b, "enqueued_at", row.EnqueuedAt, now)
		near(b, "lease_expires_at", row.LeaseExpiresAt, now.Add(queueLease))
		want.ClaimedBy, want.ClaimedAt, want.EnqueuedAt, want.LeaseExpiresAt, want.TakenAt =
			relayID, row.ClaimedAt, row.EnqueuedAt, row.LeaseExpiresAt, time.Time{}
		equal(b, "row", row, want)
		equal(b, "answer", claimed, []store.Claimed{
			{Message: row.message(), Receiver: "a", LostRuns: 1, DueAt: optionalDue(claimed, row)},
		})
	}},
	{"counts runs that ended without an outcome", func(b *testBundle) {
		b.setup("a")
		d := b.running()
		for lost := 1; lost <= 3; lost++ {
			b.SetClock(time.Duration(lost) * hour)
			claimed := b.expired("a")
			equal(b, "rows", len(claimed), 1)
			equal(b, "lost runs", claimed[0].LostRuns, lost)
			d = b.take(claimed[0].Message)[0]
			equal(b, "lost runs, as the receiver sees them", d.LostRuns, lost)
			equal(b, "lost runs, as operators see them", b.delivery(d.ID).LostRuns, lost)
		}
		b.record(d, store.Ack{Status: waybill.Pending})
		equal(b, "lost runs of a pending delivery", b.delivery(d.ID).LostRuns, 3)
		claimed := b.claim(1, "a")
		equal(b, "lost runs beside a recorded one", claimed[0].LostRuns, 3)
		b.record(b.take(claimed[0].Message)[0], succeeded)
		equal(b, "lost runs of a settled delivery", b.delivery(d.ID).LostRuns, 3)
	}},
	{"does not count a wait in the queue as a run", func(b *testBundle) {
		b.setup("a")
		b.claimed(1)
		b.SetClock(hour)
		equal(b, "lost runs", b.expired("a")[0].LostRuns, 0)
	}},
	{"takes the oldest rows first, up to the limit", func(b *testBundle) {
		b.setup("a", "b")
		for _, offset := range []time.Duration{-1 * hour, -3 * hour, -2 * hour} {
			b.SetClock(offset)
			b.parcels(1)
		}
		b.SetClock(0)
		rows := b.rows()
		b.claim(100, "a", "b")
		b.SetClock(hour)
		claimed, err := b.Store.Claim(b.ctx, store.ClaimRequest{
			Relay: relayID, Receivers: []string{"a", "b"}, Limit: 3, Lease: queueLease, Expired: true,
		})
		b.must(err)
		equal(b, "first rows", claimedIDs(claimed), []int64{rows[2].ID, rows[3].ID, rows[4].ID})
		equal(b, "other rows", claimedIDs(b.expired("a", "b")), []int64{rows[5].ID, rows[0].ID, rows[1].ID})
	}},
	{"takes rows of the requested receivers only", func(b *testBundle) {
		b.setup("a", "b", "c")
		b.claimed(1)
		b.SetClock(hour)
		equal(b, "rows of no receiver", len(b.expired()), 0)
		equal(b, "rows of an unknown receiver", len(b.expired("unknown")), 0)
		equal(b, "rows of two receivers", len(b.expired("a", "c")), 2)
		equal(b, "rows of the third", len(b.expired("a", "b", "c")), 1)
	}},
	{"never takes a pending or settled row", func(b *testBundle) {
		b.setup("a")
		for _, status := range []waybill.Status{waybill.Succeeded, waybill.Failed, waybill.Cancelled} {
			b.settle(status)
		}
		b.record(b.running(), store.Ack{Status: waybill.Pending})
		b.parcels(1)
		b.SetClock(hour)
		b.unchanged(func() { equal(b, "rows", len(b.expired("a")), 0) })
	}},
	{"gives no row to two relays", func(b *testBundle) {
		b.setup("a")
		b.claimed(200)
		b.claimFromManyStores(200, true)
	}},
	{"leaves rows with a message that may still be queued, up to MaxWait", func(b *testBundle) {
		b.setup("a")
		b.SetClock(-5 * hour)
		old := b.claimed(1)[0]
		b.SetClock(0)
		messages := b.claimed(3)
		b.take(messages[1])
		b.SetClock(hour)
		sameIDs(b, "rows that are old or taken", b.expiredAfter(3*hour, time.Time{}), []int64{old.DeliveryID, messages[1].DeliveryID})
		b.SetClock(2*hour + time.Minute) // these two are queued again
		equal(b, "rows before MaxWait", len(b.expiredAfter(3*hour, time.Time{})), 0)
		b.SetClock(3*hour + time.Minute)
		sameIDs(b, "rows after MaxWait", b.expiredAfter(3*hour, time.Time{}), []int64{messages[0].DeliveryID, messages[2].DeliveryID})
	}},
	{"takes rows that later messages have passed in the queue", func(b *testBundle) {
		b.setup("a")
		first := b.claimed(1)[0]
		b.SetClock(time.Minute)
		second := b.claimed(1)[0]
		passed := b.row(second.DeliveryID).EnqueuedAt
		b.SetClock(hour)
		sameIDs(b, "rows enqueued before", b.expiredAfter(100*hour, passed), []int64{first.DeliveryID})
		sameIDs(b, "rows without a MaxWait", b.expiredAfter(0, passed), []int64{second.DeliveryID})
	}},
	{"fills the limit beside rows that it leaves", func(b *testBundle) {
		b.setup("a")
		b.claimed(3)
		b.SetClock(time.Minute)
		taken := b.claimed(2)
		b.take(taken...)
		b.SetClock(hour)
		claimed, err := b.Store.Claim(b.ctx, store.ClaimRequest{
			Relay: relayID, Receivers: []string{"a"}, Limit: 1, Lease: queueLease, Expired: true, MaxWait: 100 * hour,
		})
		equal(b, "row", claimedIDs(valueOf(b, claimed, err)), []int64{taken[0].DeliveryID})
	}},
}
