package batch_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

func TestBatchWaitsForExpiredMembers(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		st := b.db.Open(b.gallery(waybill.Options{ExpiresAfter: time.Minute}))
		waits := batch.Options{WaitForFailed: true}
		failsInTime := waybill.Envelope{Event: photo{"broken"}, DueAt: time.Now().Add(2 * time.Minute)}
		retried, _ := b.start(st, album{"retried"}, waits, photo{"a"}, photo{"b"}, failsInTime)
		dismissed, _ := b.start(st, album{"dismissed"}, waits, photo{"c"})
		b.start(st, album{"lenient"}, batch.Options{}, photo{"d"})
		time.Sleep(2 * time.Minute)
		b.run(st)
		b.after(4*time.Second, "lenient 0/0/1")
		b.equal("blocked batches", must(ops.Status(b.Context(), st, nil))(b).BlockedBatches, 2)

		b.repair()
		b.equal("retried", must(retriedOnly(ops.Retry(b.Context(), st, store.Filter{Batch: retried}, byAnn)))(b), 3)
		if _, _, err := ops.Cancel(b.Context(), st, store.Filter{Batch: dismissed, Status: waybill.Failed}, byAnn); err != nil {
			b.Fatal(err)
		}
		b.after(4*time.Second, "dismissed 0/0/1", "lenient 0/0/1", "retried 3/0/0")
	})
}

func TestExpiredMemberDoesNotBlockItsOrderedKey(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		ordered := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(photo) string { return "ann" })}
		st := b.db.Open(b.gallery(waybill.Options{ExpiresAfter: time.Minute, Flow: ordered}))
		stale, _ := b.start(st, album{"stale"}, batch.Options{WaitForFailed: true}, photo{"a"})
		time.Sleep(2 * time.Minute)
		b.start(st, album{"fresh"}, batch.Options{}, photo{"b"})

		// As with a full queue, the member becomes failed before its key has another turn.
		busy := relay.Hooks{Expired: func(string, store.Claimed) { time.Sleep(4 * time.Second) }}
		b.runWith(st, bridge.Options{RelayHooks: busy})
		b.after(8*time.Second, "fresh 1/0/0")

		b.equal("retried", must(retriedOnly(ops.Retry(b.Context(), st, store.Filter{Batch: stale}, byAnn)))(b), 1)
		b.after(4*time.Second, "fresh 1/0/0", "stale 1/0/0")
	})
}
