package web

import (
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestSearchForTheRunsOfASchedule(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setupWith(t, func(_ *testBundle, reg *waybill.Registry) store.Store {
			for _, name := range []string{"report", "report.eu", "a<b>&ü"} {
				waybill.Every(reg, name, "@hourly", func(time.Time) waybill.Envelope {
					return waybill.Envelope{Event: order, CorrelationID: "the program's own"}
				})
			}
			return db.Open(reg)
		})
		st, now := b.config.Store, time.Now()
		for hour := range time.Duration(3) { // the first call only starts the schedules
			if err := schedule.FireAt(t.Context(), st, slog.New(slog.DiscardHandler), now.Add(hour*time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := st.FireAll(t.Context(), order); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"report", "a<b>&ü"} {
			if n := b.countRows("deliveries?q=receiver:crm.notify+schedule:" + url.QueryEscape(name)); n != 2 {
				t.Errorf("%s has fired twice, but the search finds %d runs", name, n)
			}
		}
		b.shows(b.get("rita", "deliveries?q=schedule:rep"), 404, "its runs may have been pruned")
		if events, err := st.Events(t.Context(), store.EventFilter{IDs: []int64{1}}); err != nil || events[0].Headers != nil {
			t.Errorf("a receiver would get the header with the schedule: %+v, %v", events, err)
		}
	})
}
