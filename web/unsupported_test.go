package web

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// A page does not blame the server for a feature that the database lacks. See stores.NotOnMySQL.
func TestPagesOfFeaturesWorkOrAreRefusedByName(t *testing.T) {
	reg := waybill.NewRegistry()
	reg.Add(waybill.Receiver{Key: "a", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	onEachStore(t, reg, func(b *testBundle, _ store.Store) {
		for page, feature := range map[string]string{
			"limits": "order and limits", "schedules": "schedules", "batches": "batches", "incoming": "rows from SQL",
		} {
			for _, path := range []string{page, "api/" + page} {
				if bubble.IsSubtest(b.t, "mysql") && page != "incoming" {
					b.shows(b.get("ada", path), 400, "no "+feature+" on MySQL")
				} else {
					b.shows(b.get("ada", path), 200)
				}
			}
		}
	})
}
