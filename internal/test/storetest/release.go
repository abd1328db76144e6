package storetest

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func releaseWithReason(b *testBundle) {
	b.setup("a")
	d := b.running()
	released, err := b.Store.Release(b.ctx, store.ReleaseRequest{Claims: []waybill.Message{d.Claim()}, Reason: "too\x00new"})
	equal(b, "released", valueOf(b, released, err), 1)
	equal(b, "released without a reason", b.release(0, b.claim(1, "a")[0].Message), 1)
	row := b.delivery(d.ID)
	equal(b, "last error", row.LastError, "too\uFFFDnew")
	equal(b, "attempts and lost runs", row.Attempts+row.LostRuns, 0)
	history, err := b.Store.History(b.ctx, store.HistoryFilter{})
	equal(b, "entries in the history", len(valueOf(b, history, err)), 0)
}
