package web

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// onEachStore runs a test with a dashboard, a relay and a worker.
func onEachStore(t *testing.T, reg *waybill.Registry, test func(b *testBundle, st store.Store)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b, st := setup(t), db.Open(reg)
		b.serve(st)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if err := bridge.Run(t.Context(), st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
				t.Error(err)
			}
		})
		test(b, st)
	}, stores.Options{Namespace: "shop"})
}

func TestCopiesOfPayloadsAreHidden(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	for key, run := range map[string]func(d *waybill.Delivery) error{
		"decodes": func(d *waybill.Delivery) error {
			_, err := waybill.Decode[struct{ Card time.Time }](reg, d.Event)
			return err
		},
		"echoes": func(d *waybill.Delivery) error {
			return fmt.Errorf("refused %q and %v", d.Event.Payload, d.Event.Headers)
		},
		"defers": func(d *waybill.Delivery) error {
			return fmt.Errorf("busy with %s: %w", d.Event.Payload, waybill.Defer(time.Hour))
		},
		"answers": func(d *waybill.Delivery) error { d.Answer = "saved " + string(d.Event.Payload); return nil },
	} {
		reg.Add(waybill.Receiver{Key: key, Event: "e", Options: waybill.Options{MaxAttempts: 1}, Run: func(_ context.Context, d *waybill.Delivery) error { return run(d) }})
	}
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		t, ctx := b.t, b.t.Context()
		event := waybill.Event{Name: "e", Payload: []byte(`{"card":"SECRETcard"}`), Headers: map[string]string{"Authorization": "Bearer SECRETtoken"}}
		if _, err := st.FireAll(ctx, event); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "four attempts and a pause", func() bool {
			attempts, _ := st.History(ctx, store.HistoryFilter{})
			pauses, _ := st.Pauses(ctx)
			return len(attempts) == 4 && len(pauses) == 1
		})
		check := func(what string, ask func(user string) answer) {
			for _, user := range []string{"ada", "oscar", "ada"} {
				if got := ask(user); strings.Contains(got.body, "SECRET") != users[user].Payloads || (!users[user].Payloads && !strings.Contains(got.body, "[hidden]")) {
					t.Errorf("%s, for %s: %s", what, user, got.text())
				}
			}
		}
		for _, page := range []string{"", "deliveries", "errors", "event/1", "delivery/1", "delivery/2", "delivery/3", "delivery/4"} {
			check(page, func(user string) answer { return b.get(user, page) })
			check("api/"+page, func(user string) answer { return b.get(user, "api/"+page) })
		}
		b.shows(b.get("rita", ""), 200, "decode the payload of", "refused", "busy with")
		for _, link := range b.get("oscar", "errors").links(t, &url.URL{Path: "/errors"}) {
			if link.Path == "/retry" {
				b.shows(b.get("oscar", "api"+link.String()), 200, `"count":1`)
			}
		}
		b.shows(b.get("oscar", "api/deliveries?q=error:SECRET"), 200, `"deliveries":[]`)
		b.shows(b.get("oscar", "api/retry?q=error:SECRET"), 200, `"count":0`)
		b.shows(b.get("oscar", "api/retry?q=error:refused"), 200, `"count":1`)
		b.shows(b.post("ada", "api/cancel", "reason=x&q=status:failed+error:SECRETtoken"), 200, `"count":1`)
		check("the recorded action", func(user string) answer { return b.get(user, "event/2") })
		failed, err := st.Deliveries(ctx, store.Filter{Status: waybill.Failed})
		if err != nil || len(failed) != 1 {
			t.Fatalf("failed: %v, %v", failed, err)
		}
		check("an attempt", func(user string) answer { return b.post(user, "api/delivery/"+path(failed[0].ID)+"/attempt", "") })
	})
}

// Without the event, it is unknown what an error quotes.
func TestAnEventThatWasDeletedByHand(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		failed := b.incident()
		if _, err := b.store.DB().ExecContext(b.t.Context(), "DELETE FROM waybill_event"); err != nil {
			t.Fatal(err)
		}
		for _, page := range []string{"", "errors", "deliveries", "delivery/" + path(failed.ID)} {
			b.shows(b.get("ada", page), 200, "crm.example/orders: 503")
			b.shows(b.get("rita", "api/"+page), 200, "503 Service Unavailable [hidden]")
		}
	})
}

// The search for an error also finds longer ones, which belong to other events.
func TestAnErrorIsComparedWithItsOwnEvent(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, waybill.Event{Name: hostile, Payload: []byte(`"Ann"`)})
		b.fire(1, waybill.Event{Name: hostile, Payload: []byte(`"Anna"`)})
		const update = "UPDATE waybill_delivery SET last_error = iif(id = 1, 'no Ann', 'no Anna'), available_at = available_at + 9 - id"
		if _, err := b.store.DB().ExecContext(b.t.Context(), update); err != nil {
			b.t.Fatal(err)
		}
		b.shows(b.get("ada", "api/"), 200, `"no Ann"`)
		if got := b.get("rita", "api/"); strings.Contains(got.body, "Ann") {
			t.Errorf("rita reads the payload: %s", got.body)
		}
	})
}

func TestAPayloadThatSaysDeferredIsHidden(t *testing.T) {
	t.Parallel()
	event := &waybill.Event{Payload: []byte(`{"note":"payment deferred for review"}`)}
	if shown := withoutCopies("refused: payment deferred for review", event); strings.Contains(shown, "deferred") {
		t.Errorf("the error is shown as %q", shown)
	}
}
