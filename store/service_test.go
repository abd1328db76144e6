package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Each store has several statements that write events, and chooses one by what is fired.
func TestEventsStoreTheirService(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "order", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		shop, billing, operator := db.Open(reg), db.Open(waybill.NewRegistry("billing")), db.Open(waybill.NewRegistry(""))
		order, other := waybill.Event{Name: "order", Payload: []byte(`{}`)}, waybill.Event{Name: "other", Payload: []byte(`{}`)}
		for condition, st := range map[string]stores.Store{"= 'shop'": shop, "= 'billing'": billing, "IS NULL": operator} {
			want := 0
			for _, events := range [][]any{
				{order},
				{other},
				{waybill.Envelope{Event: order, DedupeKey: condition}},
				{waybill.Envelope{Event: order, DueAt: time.Now().Add(time.Hour)}},
				{order, other, order},
			} {
				if _, err := st.FireAll(t.Context(), events...); err != nil {
					t.Fatal(err)
				}
				want += len(events)
				if got := db.Count("event WHERE service " + condition); got != want {
					t.Fatalf("after %+v, %d events have service %s, want %d", events, got, condition, want)
				}
			}
		}
	}, stores.Options{Shared: true})
}
