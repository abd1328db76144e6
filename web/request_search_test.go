package web

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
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
