package bridge_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestRunOnlyServesTheChosenLanes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg, db := waybill.NewRegistry("shop"), stores.SQLite(t)
		for _, lane := range []string{waybill.DefaultLane, "mail"} {
			run := func(context.Context, *waybill.Delivery) error { return nil }
			reg.Add(waybill.Receiver{Key: lane, Event: "placed", Run: run, Options: waybill.Options{Lane: lane}})
		}
		st := db.Open(reg)
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "placed", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		serve := func(lane string) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return bridge.Run(ctx, st, local.New(), bridge.Options{Lanes: []string{lane}, Logger: slog.New(slog.DiscardHandler)})
		}
		if err := serve("mial"); err == nil || !strings.Contains(err.Error(), "use one of default, mail") {
			t.Errorf("a misspelled lane gives %v", err)
		}
		if err := serve(waybill.DefaultLane); err != nil || db.Count("history") != 1 || db.Count("delivery WHERE receiver = 'mail'") != 1 {
			t.Errorf("%d deliveries have run, want only that of the default lane: %v", db.Count("history"), err)
		}
	})
}
