package storetest

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// withInterruptions runs a case only on a store that can cancel queued and running deliveries.
func withInterruptions(run func(b *testBundle)) func(*testBundle) {
	return func(b *testBundle) {
		b.setup("a")
		b.must(b.Store.Check(b.ctx))
		run(b)
	}
}

// interruptRuns interrupts all running deliveries, and fails the test unless that is exactly this one.
func (b *testBundle) interruptRuns(want *waybill.Delivery) {
	b.Helper()
	n, err := b.Store.InterruptRuns(b.ctx, store.Filter{})
	equal(b, "interrupted runs", valueOf(b, n, err), 1)
	interrupted, err := b.Store.Interrupted(b.ctx, deliveryIDs(b.find(store.Filter{})))
	equal(b, "interrupted rows", valueOf(b, interrupted, err), []int64{want.ID})
}

var cancelRunCases = []testCase{
	{"deletes waiting rows, and only interrupts a running one", withInterruptions(func(b *testBundle) {
		d := b.running()
		queued := b.claimed(1)
		b.parcels(1)
		b.interruptRuns(d)
		b.cancel(store.Filter{AlsoQueued: true}, 2, 1)
		equal(b, "taken rows", len(b.take(queued...)), 0)
		equal(b, "status", b.delivery(d.ID).Status, waybill.Running)
	})},
	{"settles an interrupted row as cancelled, unless its run succeeds", withInterruptions(func(b *testBundle) {
		for _, c := range []struct {
			outcome, status waybill.Status
			answer          store.AckResult
		}{
			{waybill.Succeeded, waybill.Succeeded, store.Recorded},
			{waybill.Failed, waybill.Cancelled, store.Cancelled},
			{waybill.Pending, waybill.Cancelled, store.Cancelled},
		} {
			d := b.running()
			b.interruptRuns(d)
			equal(b, "answer", b.ack(store.Ack{Message: d.Claim(), Status: c.outcome})[0], c.answer)
			equal(b, "status", b.delivery(d.ID).Status, c.status)
		}
	})},
	{"never runs an interrupted row again after its worker was lost", withInterruptions(func(b *testBundle) {
		d := b.running()
		b.interruptRuns(d)
		b.SetClock(hour)
		messages := messagesOf(b.expired("a"))
		equal(b, "taken rows", len(b.take(messages...)), 0)
		equal(b, "released rows", b.release(0, messages...), 1)
		equal(b, "status", b.delivery(d.ID).Status, waybill.Cancelled)
	})},
}
