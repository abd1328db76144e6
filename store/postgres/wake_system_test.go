//go:build system || soak

package postgres

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestOwnWorkWakesRelaysUnlessANotificationWill(t *testing.T) {
	t.Parallel()
	b := setup(t, 4)
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "a", Event: "a", Run: func(context.Context, *waybill.Delivery) error { return nil },
		Options: waybill.Options{Flow: &waybill.Flow{Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "k", nil }}},
	})
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := Open(t.Context(), b.pool, reg)
	must(nil, err)
	var step string
	var woken []string
	defer s.operations.WakeOnOwnWork("default", func(bool) { woken = append(woken, step) })()
	defer s.operations.WakeOnOwnWork("mail", func(bool) { t.Errorf("%s has woken another lane", step) })()
	wantWoken := func(want ...string) {
		t.Helper()
		woken, step = nil, "fire"
		event := waybill.Event{Name: "a", Payload: []byte("{}")}
		must(s.FireAll(t.Context(), event, event))
		step = "ack"
		var claimed []waybill.Message
		b.until("the key has its turn", func() bool {
			claimed = claimIn(t, s, 1, "a")
			return len(claimed) > 0
		})
		taken, err := waybill.Take(t.Context(), s, waybill.TakeRequest{Worker: "worker", Messages: claimed})
		must(nil, err)
		must(s.Ack(t.Context(), []store.Ack{{Message: taken[0].Delivery.Claim(), Status: waybill.Succeeded}}))
		step = "notify"
		must(nil, s.Notify(t.Context(), "default"))
		if !slices.Equal(woken, want) {
			t.Errorf("woken by %v, want %v", woken, want)
		}
	}
	wantWoken("fire", "ack", "notify")
	listen(t, s, "mail")
	wantWoken("ack")
}
