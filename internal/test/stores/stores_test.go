package stores_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestStoresShareTablesAndClock(t *testing.T) {
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		fire := func(st store.Store) {
			if _, err := st.FireAll(t.Context(), waybill.Event{Name: "a", Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
		}
		first := db.Open(waybill.NewRegistry("shop"))
		db.Advance(time.Hour)
		in, tx := db.Begin(first)
		fire(in)
		_ = tx.Rollback() // the count shows its effect
		fire(first)
		fire(db.Open(waybill.NewRegistry("shop")))
		if n := db.Count("event WHERE recorded_at = " + db.Time(time.Now().Add(time.Hour))); n != 2 {
			t.Errorf("%d events have the advanced time, want one of each store", n)
		}
	}, stores.Options{Namespace: "shop", Shared: true})
}
