package web

import (
	"context"
	"fmt"
	"net/url"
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
		b.shows(b.get("rita", "batches"), 200, "No batches yet")
		order, done := waybill.Event{Name: "order.placed", Payload: []byte("{}")}, waybill.Event{Name: "import.done"}
		startBatch(b.t, b.store, "march", done, order)
		startBatch(b.t, b.store, hostile, done, order, waybill.Event{Name: hostile, Payload: []byte("{}")},
			waybill.Envelope{Event: order, DueAt: time.Now().Add(time.Hour)})
		b.work()
		time.Sleep(10 * time.Second)

		page := b.get("rita", "batches")
		b.shows(page, 200, "Batch 1: march Fires import.done at the end 2 of 2 deliveries have finished ended Its completion event was fired as event 5",
			"3 of 5 deliveries have finished, 1 failed open Waiting for 2 deliveries")
		if strings.Contains(page.body, hostile) || strings.Contains(page.body, "cancel_batch") {
			t.Errorf("a reader must see the name as text, and no button:\n%s", page.body)
		}
		b.pressFirst("batches", "cancel_batch")
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", "batches?batch=2"), 200, "5 of 5 deliveries have finished, 1 failed , 2 cancelled cancelled Its completion event was not fired")
		b.shows(b.get("rita", "batches?open=true"), 200, "No open batches")
		b.shows(b.get("rita", "api/batches?batch=9"), 404, "there is no batch 9")
	})
}

// startImports starts two batches in which one row is always invalid, and two more fail while b.down is set.
func (b *testBundle) startImports() {
	run := func(_ context.Context, d *waybill.Delivery) error {
		switch {
		case string(d.Event.Payload) == secretPayload:
			return fmt.Errorf("invalid row %s", d.Event.Payload)
		case b.down.Load():
			return fmt.Errorf("geocode address %d: 503 Service Unavailable", d.ID)
		}
		return nil
	}
	reg := b.store.Info().Registry
	reg.Add(waybill.Receiver{Key: "contact.import", Event: "row", Run: run, Options: waybill.Options{MaxAttempts: 1, OnFailure: "row.rejected"}})
	reg.Add(waybill.Receiver{Key: "refund", Event: "row.rejected", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	b.down.Store(true)
	good, bad := waybill.Event{Name: "row", Payload: []byte("{}")}, waybill.Event{Name: "row", Payload: []byte(secretPayload)}
	for _, name := range []string{"contacts.csv", "leads.csv"} {
		startBatch(b.t, b.store, name, waybill.Event{Name: "import.done"}, good, good, bad)
	}
}

func TestButtonsOfABatchChangeOnlyItsFailures(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.startImports()
		b.work()
		time.Sleep(10 * time.Second)
		b.shows(b.get("ada", "batch/1"), 200, "3 failed deliveries", "4111-1111", "Retry 2", "Dismiss 1",
			"row.rejected has already fired for failed deliveries in batch 1")
		if page := b.get("rita", "batch/1").body; strings.Contains(page, "4111-1111") || strings.Contains(page, "back=") {
			t.Errorf("a reader sees a payload or a button:\n%s", page)
		}
		b.shows(b.get("rita", "deliveries?q=batch:2"), 200, "All 3 Failed 3", "in batch 2")
		b.shows(b.get("rita", "delivery/1"), 200, "Part of Batch 1")
		b.shows(b.get("rita", "batch/9"), 404, "there is no batch 9")
		b.shows(b.post("oscar", "api/cancel", "reason=r&q=status:failed+batch:9"), 404, "there is no batch 9")
		b.shows(b.post("oscar", "api/cancel", "reason=r&q=status:failed+batch:0"), 400)

		b.down.Store(false)
		for _, link := range b.get("oscar", "batch/1").links(t, &url.URL{Path: "/batch/1"}) {
			cause := link.Query().Get("cause")
			if link.Path == "/retry" {
				link.RawQuery += "&handled=true"
			}
			if cause != "" && (link.Path == "/retry") == strings.Contains(cause, "503") {
				b.shows(b.post("oscar", link.Path[1:], b.get("oscar", link.String()[1:]).confirmation()), 303)
			}
		}
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", "batch/1"), 200, "ended", "3 of 3 deliveries have finished, 1 cancelled")
		b.shows(b.get("rita", "batch/2"), 200, "3 failed deliveries")
	})
}

func TestRetryOfABatchReachesNestedOnes(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.startImports()
		if _, err := b.store.DB().Exec(`UPDATE waybill_batch SET parent_id = 1 WHERE id = 2`); err != nil {
			t.Fatal(err)
		}
		b.work()
		time.Sleep(10 * time.Second)
		b.shows(b.post("oscar", "api/cancel", "reason=r&q=status:failed+batch:1"), 200, "3 deliveries are cancelled")
		b.shows(b.get("oscar", "batch/1"), 200, "Retry all", "3 failed in batch 2")
		b.shows(b.post("oscar", "api/retry", "reason=r&q=status:failed+batch:1"), 200, "0 deliveries", "leaves those out")
		b.shows(b.post("oscar", "api/retry", "reason=r&handled=true&q=status:failed+batch:1"), 200,
			"3 deliveries are sent again", "row.rejected has already fired for 3 deliveries")
		b.shows(b.get("rita", "delivery/4"), 200, "oscar")
	})
}
