package deferral_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/deferral"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestAnOutageBeginsAfterTheLastSuccess(t *testing.T) {
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		ctx, reg := t.Context(), waybill.NewRegistry("shop")
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		reg.Add(waybill.Receiver{Key: "crm", Event: "posted", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		must(st.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "posted", Payload: []byte("{}")}}, 12)...))
		rows, err := st.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{"crm"}, Limit: 12, Lease: time.Hour})
		must(rows, err)
		end := func(runs int, ack store.Ack) (at time.Time) {
			time.Sleep(time.Minute)
			for range runs {
				ack.Message, rows = rows[0].Message, rows[1:]
				must(st.Ack(ctx, []store.Ack{ack}))
			}
			return time.Now()
		}
		want := func(what string, downSince time.Time) {
			t.Helper()
			recent, err := deferral.TableOf(st).Recent(ctx, "crm")
			if err != nil || recent.DownSince.Sub(downSince).Abs() > time.Second {
				t.Errorf("%s: down since %s (%v), want %s", what, recent.DownSince, err, downSince)
			}
		}
		unavailable := store.Ack{Status: waybill.Pending, Error: "down", Wait: time.Hour, Deferred: true, DeferredAs: store.Unavailable}

		want("without a success", end(5, unavailable))
		end(1, store.Ack{Status: waybill.Succeeded})
		want("after a success", time.Time{})
		want("failures after a success", end(6, unavailable))
	})
}
