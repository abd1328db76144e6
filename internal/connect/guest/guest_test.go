package guest_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/connect/guest"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker"
)

func TestMessageThatArrivesAfterTheStopGoesBackToTheRelay(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "mail", Event: "e", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		st := db.Open(reg)
		_, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte("{}")})
		check(err)
		claimed, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{"mail"}, Limit: 1, Lease: time.Hour})
		check(err)
		w, err := guest.New(worker.Config{Store: st, Logger: slog.New(slog.DiscardHandler)})
		check(err)

		failure := errors.New("the consumer has failed")
		err = w.Run(t.Context(), func(context.Context, <-chan struct{}) error {
			time.Sleep(time.Second)
			return failure
		})
		if !errors.Is(err, failure) || w.Run(t.Context(), nil) == nil {
			t.Errorf("got %v, want the consumer's error, and another for a second run", err)
		}
		check(w.Deliver(t.Context(), claimed[0].Message))
		if db.Count("delivery WHERE status = 'pending'") != 1 {
			t.Error("the delivery is waiting for its lease")
		}
	})
}
