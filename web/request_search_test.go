package web

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// searchFor returns the page that a browser shows after a search.
func (b *testBundle) searchFor(text string) answer {
	b.t.Helper()
	got, _ := b.visit(&url.URL{Path: "/waybill/deliveries", RawQuery: "q=" + url.QueryEscape(text)})
	return got
}

func TestAPlainWordFindsWhatItNames(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	succeed := func(context.Context, *waybill.Delivery) error { return nil }
	reg.Add(waybill.Receiver{Key: "crm.notify", Event: "order.placed", Run: succeed})
	reg.Add(waybill.Receiver{
		Key: "hooks.send", Event: "invoice:paid", Run: succeed,
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "acme"}, {Name: "acme-eu"}, {Name: "customer 42"}, {Name: "9000"}}, nil
		},
	})
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		if _, err := st.FireAll(b.t.Context(), order, waybill.Event{Name: "invoice:paid", Payload: []byte("{}")}); err != nil {
			b.t.Fatal(err)
		}
		for typed, want := range map[string]string{
			"acme":                     "target:acme",
			"ACME-E":                   "target:acme-eu",
			"customer 42":              `target:"customer 42"`,
			"9000":                     "target:9000",
			"crm":                      "receiver:crm.notify",
			"order.placed":             "event:order.placed",
			"invoice:paid":             "event:invoice:paid",
			"failed":                   "status:failed",
			"receiver:hooks.send acme": "receiver:hooks.send target:acme",
		} {
			got, explicit := b.searchFor(typed), b.searchFor(want)
			if field := `value="` + strings.ReplaceAll(want, `"`, "&#34;") + `"`; !strings.Contains(got.body, field) {
				b.t.Errorf("the search for %s has the status %d, and is not %s:\n%s", typed, got.status, want, got.text())
			}
			if got, want := strings.Count(got.body, "Select delivery"), strings.Count(explicit.body, "Select delivery"); got != want {
				b.t.Errorf("the search for %s finds %d deliveries, want %d", typed, got, want)
			}
		}
		b.shows(b.searchFor("acm"), 200, "Key acme ", "Key acme-eu")
		b.shows(b.searchFor("receiver:crm.notify hooks.send"), 200, "Nothing matches receiver:crm.notify hooks.send")
		b.shows(b.get("rita", "api/deliveries?q=status:failed+succeeded"), 400, "nothing is called")
		b.shows(b.searchFor("globex"), 200, "Nothing matches globex")
		b.shows(b.get("rita", "api/deliveries?q=acme"), 200, `"target":"acme"`)
		b.shows(b.get("rita", "api/deliveries?q=acm"), 400, "target:acme, target:acme-eu")
		b.shows(b.get("rita", "api/deliveries?q=stauts:failed"), 400, "nothing is called")
		// The meaning of a word can change between the question and the action.
		b.shows(b.post("oscar", "api/cancel", "q=receiver:hooks.send+acme&reason=x"), 400, "target:acme")
	})
}

func TestASearchFindsWhatThePagesShow(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "hooks.send", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "tenant=7"}}, nil
		},
	})
	onEachStore(t, reg, func(b *testBundle, st store.Store) {
		unheard := waybill.Event{Name: "order.unheard", Payload: []byte("{}")}
		ids, err := st.FireAll(b.t.Context(), unheard, waybill.Envelope{Event: order, DedupeKey: "YWJjZA=="})
		if err != nil {
			b.t.Fatal(err)
		}
		events, err := st.Events(b.t.Context(), store.EventFilter{IDs: ids[1:]})
		if err != nil {
			b.t.Fatal(err)
		}
		key := (&waybill.Delivery{Event: events[0], Receiver: "hooks.send", Target: "tenant=7"}).IdempotencyKey()
		for typed, want := range map[string]string{
			key:                                    "Idempotency key",
			"tenant=7":                             "hooks.send",
			"YWJjZA==":                             "hooks.send",
			fmt.Sprint("event ", ids[0]):           "order.unheard",
			"order.unheard":                        "Events that match event:order.unheard",
			"event:order.unheard until:1h":         "Nothing matches",
			"2c5ea4c0-4067-51e9-8bad-9b1deb4d3b7d": "earched the idempotency keys of the newest",
		} {
			b.shows(b.searchFor(typed), 200, want)
		}
	})
}

func TestUntilEndsAPeriod(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "crm", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b, st := setup(t), db.Open(reg)
		b.serve(st)
		var times []string // before, between and after two events
		for i := range 3 {
			time.Sleep(5 * time.Millisecond)
			now, err := st.Now(b.t.Context())
			times = append(times, now.UTC().Format(time.RFC3339Nano))
			if time.Sleep(5 * time.Millisecond); err == nil && i < 2 {
				_, err = st.FireAll(b.t.Context(), order)
			}
			if err != nil {
				b.t.Fatal(err)
			}
		}
		first := "q=" + url.QueryEscape("status:pending since:"+times[0]+" until:"+times[1])
		b.shows(b.post("oscar", "api/cancel", first+"&reason=flood"), 200, `"count":1`)
		b.shows(b.get("oscar", "api/retry?q=status:cancelled+until:"+times[2]), 200, `"count":0`) // it has finished later
		b.shows(b.get("oscar", "api/replay?receiver=crm&reopen=true&since="+times[0]+"&until="+times[1]), 200, `"reopened":1`)
		b.shows(b.get("oscar", "api/replay?receiver=crm&reopen=true&since=1h&until="+times[0]), 200, `"count":0`)
		b.shows(b.get("oscar", "api/replay?receiver=crm&reopen=true&until="+times[2]), 400, "every recorded event")
		b.shows(b.get("oscar", "api/deliveries?q=since:1h+until:2h"), 400, "before it begins")
		if found := b.listed("ada", "q=customer.id%3D7+until:"+times[1]).Events; len(found) != 1 {
			b.t.Errorf("a search in payloads finds %d events, want 1", len(found))
		}
	})
}
