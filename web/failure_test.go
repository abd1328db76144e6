package web

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestFailureEventsHideThePayload(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	fails := func(context.Context, *waybill.Delivery) error { return waybill.Permanent(errors.New("broken")) }
	reg.Add(waybill.Receiver{Key: "ship", Event: "e", Run: fails, Options: waybill.Options{OnFailure: "ship.failed"}})
	reg.Add(waybill.Receiver{Key: "book", Event: "e", Run: fails, Options: waybill.Options{OnFailure: "book.failed"}})
	reg.Add(waybill.Receiver{Key: "label", Event: "e", Run: fails, Options: waybill.Options{OnFailure: "label.failed"}})
	reg.Add(waybill.Receiver{Key: "refund", Event: "ship.failed", Run: func(_ context.Context, d *waybill.Delivery) error {
		return waybill.Permanent(fmt.Errorf("refused %s", d.Event.Payload))
	}})
	reg.Add(waybill.Receiver{
		Key: "undo", Event: "book.failed", Run: fails,
		Targets: func(_ context.Context, e *waybill.Event) ([]waybill.Target, error) {
			return nil, fmt.Errorf("no target for %s", e.Payload[len(e.Payload)-25:])
		},
	})
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		t := b.t
		if _, err := st.FireAll(t.Context(), waybill.Event{Name: "e", Payload: []byte(`{"card":"SECRETcard"}`)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		pages := []string{"", "deliveries", "errors"}
		for _, receiver := range []string{"refund", "undo"} {
			found, err := st.Deliveries(t.Context(), store.Filter{Receiver: receiver})
			if len(found) != 1 {
				t.Fatalf("%s has the deliveries %v: %v", receiver, found, err)
			}
			pages = append(pages, fmt.Sprint("event/", found[0].EventID), fmt.Sprint("delivery/", found[0].ID))
		}
		for _, page := range pages {
			for _, user := range []string{"ada", "oscar"} {
				if got := b.get(user, page); strings.Contains(got.body, "SECRET") != users[user].Payloads {
					t.Errorf("%q, for %s: %s", page, user, got.text())
				}
			}
		}
		for page, want := range map[string]string{
			"":                   "no receiver got the failure event for 1 delivery to label",
			"receiver?name=ship": "fires ship.failed when a delivery fails",
		} {
			for _, user := range []string{"ada", "oscar"} {
				if got := b.get(user, page).text(); !strings.Contains(got, want) {
					t.Errorf("%q lacks %q for %s: %s", page, want, user, got)
				}
			}
		}
	})
}
