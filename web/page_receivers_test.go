package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestQuietReceivers(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.shows(b.get("rita", "receivers"), 200, "crm.notify", "never", "mail.receipt", " ago")
		for _, page := range []string{"receivers?quiet_for=26h", "api/receivers?quiet_for=1+day"} {
			if got := b.get("rita", page).body; !strings.Contains(got, "crm.notify") || strings.Contains(got, "mail.receipt") {
				t.Errorf("%s must list only the receiver that fails:\n%s", page, got)
			}
		}
		b.shows(b.get("rita", "api/receivers?quiet_for=26"), 400, "the unit is missing")
	})
}

func TestLimitsPageSaysWhoSharesARate(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for _, key := range []string{"erp.import", "erp.update"} {
			b.store.Info().Registry.Add(waybill.Receiver{
				Key: key, Event: "erp", Run: func(context.Context, *waybill.Delivery) error { return nil },
				Options: waybill.Options{Flow: &waybill.Flow{SharedRate: "erp", Limit: waybill.Limit{Rate: 5}}},
			})
		}
		b.shows(b.get("rita", "limits?receiver=erp.update"), 200, "applies to erp.import and erp.update")
		b.shows(b.get("rita", "limits"), 200, "applies to erp.import and erp.update together", "rate 5/s")
		var got struct {
			Rates []map[string]any `json:"shared_rates"`
		}
		if err := json.Unmarshal([]byte(b.get("rita", "api/limits").body), &got); err != nil {
			t.Fatal(err)
		}
		want := []map[string]any{{"name": "erp", "receivers": []any{"erp.import", "erp.update"}}}
		if diff := cmp.Diff(want, got.Rates); diff != "" {
			t.Errorf("the API's shared rates (-want +got):\n%s", diff)
		}
		b.shows(b.get("oscar", "limit?receiver=erp.update&rate=1/m"), 200, "the rate would also change for erp.import")
	})
}

func TestChangeALimit(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "limits"), 200, "No limits")
		b.shows(b.get("oscar", "limit?receiver=crm.notify&rate=&target="), 200, "The current limits of crm.notify are: none for all deliveries", "New values")
		b.shows(b.get("oscar", "limit?receiver=crm.notify&rate=1/m"), 200, "Nothing has changed yet: the limit for all deliveries of crm.notify would be rate 1/m", "Set limit")
		for form, want := range map[string]string{
			"receiver=crm.notify":                     "there is nothing to change",
			"receiver=crm.notify&rate=0":              "none to lift the limit",
			"receiver=crm.notify&rate=1&target=":      "target is empty",
			"receiver=crm.notify&rate=1&per_key=true": "have no keys",
			"receiver=crn&concurrency=1":              "there is no receiver",
			"burst=1":                                 "the receiver is missing",
		} {
			b.shows(b.post("oscar", "api/limit", "reason=x&"+form), 400, want)
		}
		got := b.post("oscar", "limit", "receiver=crm.notify&rate=1/m&reason=overload&back=limits")
		if next := got.header.Get("Location"); !strings.HasPrefix(next, "./limits?done=") {
			t.Errorf("the change leads to %q: %s", next, got.text())
		}
		if diff := cmp.Diff([]map[string]any{{"action": "limit", "by": "oscar", "reason": "overload"}}, b.records()); diff != "" {
			t.Errorf("recorded actions (-want +got):\n%s", diff)
		}
		b.shows(b.get("oscar", "limits"), 200, "crm.notify all deliveries rate 1/m none rate 1/m, by oscar now Reset Change")
		if page := b.get("rita", "limits"); strings.Contains(page.text(), "Change") {
			t.Error("a reader sees links that are refused")
		}

		b.fire(3, order)
		b.work()
		time.Sleep(5 * time.Second)
		b.shows(b.get("rita", ""), 200, "OK", "2 deliveries are waiting for the rate limit of 1/m, set by oscar; more workers won't help")
		b.shows(b.get("rita", "sizing/crm"), 200, "more workers do not help")
		b.shows(b.post("oscar", "api/limit", "receiver=crm.notify&reset=true&reason=over"), 200, `"count":1`)
		time.Sleep(2 * time.Second)
		if left := b.deliveries(store.Filter{Status: waybill.Pending}); len(left) > 0 {
			t.Errorf("%d deliveries are waiting 2 seconds after the reset", len(left))
		}
	})
}

// addOrdered adds a receiver with one key. A delivery fails if its payload is false.
func addOrdered(reg *waybill.Registry, key string) {
	reg.Add(waybill.Receiver{
		Key: "ledger.book", Event: "payment.made",
		Options: waybill.Options{MaxAttempts: 1, Flow: &waybill.Flow{
			Key: waybill.KeyOf(func(bool) string { return key }), Ordered: true, Limit: waybill.Limit{Concurrency: 20}, PerKey: waybill.Limit{Rate: 5},
		}},
		Run: func(_ context.Context, d *waybill.Delivery) error {
			if string(d.Event.Payload) == "false" {
				return errors.New("POST https://ledger.example/book: 409 Conflict")
			}
			return nil
		},
	})
}

func payment(works string) waybill.Event {
	return waybill.Event{Name: "payment.made", Payload: []byte(works)}
}

func TestSkipABlockingDelivery(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		addOrdered(b.store.Info().Registry, hostile)
		b.fire(1, payment("false"))
		b.fire(2, payment("true"))
		b.work()
		time.Sleep(10 * time.Second)
		b.post("oscar", "limit", "receiver=ledger.book&rate=1&reason=x&target="+url.QueryEscape(hostile))
		blocked := "key " + hostile + " is blocked by delivery 1, which failed; 2 are waiting behind it"
		for page, parts := range map[string][]string{
			"":           {"1 problem", blocked, "Retry delivery 1", "Skip it"},
			"delivery/3": {blocked, "Retry delivery 1", "Skip it"},
			"delivery/1": {"it is blocking its key, and 2 deliveries are waiting behind it", "Skip it"},
			"limits":     {"key " + hostile + ", in order"},
		} {
			got := b.get("oscar", page)
			b.shows(got, 200, parts...)
			if strings.Contains(got.body, "<img") || strings.Contains(b.get("rita", page).text(), "Skip it Show") {
				t.Errorf("page %q has the key as HTML, or buttons for a reader", page)
			}
			from, _ := url.Parse("/waybill/" + page)
			for _, link := range got.links(t, from) {
				if below := strings.TrimPrefix(link.RequestURI(), "/waybill/"); link.RawQuery != "" {
					b.shows(b.get("ada", below), 200)
				}
			}
		}
		b.shows(b.post("oscar", "api/cancel", "id=1&q=status:failed&reason=booked+by+hand"), 200, `"count":1`)
		time.Sleep(10 * time.Second)
		b.shows(b.get("rita", ""), 200, "OK")
	})
}

func TestARemovedReceiverLeadsToItsDeliveries(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		end := b.work()
		time.Sleep(10 * time.Second)
		end()
		time.Sleep(48 * time.Hour)
		b.serve(withoutReceivers{b.store})
		got, address := b.visit(&url.URL{Path: "/waybill/receiver", RawQuery: "name=crm.notify"})
		b.shows(got, 200, "succeeded crm.notify")
		if search := address.Query().Get("q"); search != "receiver:crm.notify" {
			t.Errorf("the link leads to %s", address)
		}
		b.shows(b.get("rita", "api/receiver?name=crm.notify"), 404, "there is no receiver")
	})
}

// withoutReceivers is the store of a later version of the program, which declares none.
type withoutReceivers struct{ *sqlite.Store }

func (s withoutReceivers) Info() store.Info {
	info := s.Store.Info()
	info.Registry = waybill.NewRegistry("shop")
	return info
}

func TestListsOfErrorsStateTheirLimit(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for _, page := range []string{"receiver?name=crm.notify&range=week", "errors?since=7d"} {
			b.shows(b.get("rita", page), 200, "the latest 100,000 attempts across all receivers")
		}
	})
}
