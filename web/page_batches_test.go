package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// startBatch fires members as a batch, and returns its id.
func startBatch(t *testing.T, st store.Store, name string, then any, members ...any) (id int64) {
	t.Helper()
	err := st.Transaction(t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
		ids, err := in.FireAll(ctx, members...)
		if err == nil {
			id, err = batch.Start(ctx, in, port.TxOf(tx), then, ids, batch.Options{Name: name, WaitForFailed: true})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestBatchesPage(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "batches"), 200, "There are no batches")
		order, done := waybill.Event{Name: "order.placed", Payload: []byte("{}")}, waybill.Event{Name: "import.done"}
		startBatch(b.t, b.store, "march", done, order)
		startBatch(b.t, b.store, hostile, done, order, waybill.Event{Name: hostile, Payload: []byte("{}")},
			waybill.Envelope{Event: order, DueAt: time.Now().Add(time.Hour)})
		b.work()
		time.Sleep(10 * time.Second)

		page := b.get("rita", "batches")
		b.shows(page, 200, "Batch 1: march then import.done 2 of 2 deliveries have settled ended Event 5 has followed",
			"3 of 5 deliveries have settled, 1 failed open Waits for 2 deliveries")
		if strings.Contains(page.body, hostile) || strings.Contains(page.body, "cancel_batch") {
			t.Errorf("a reader must see the name as text, and no button:\n%s", page.body)
		}
		b.pressFirst("batches", "cancel_batch")
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", "batches?batch=2"), 200, "5 of 5 deliveries have settled, 1 failed , 2 cancelled cancelled No event has followed")
		b.shows(b.get("rita", "batches?open=true"), 200, "No batch is open")
		b.shows(b.get("rita", "api/batches?batch=9"), 404, "there is no batch 9")
	})
}
