package web

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

// tracedStore is a program's own type around a store.
type tracedStore struct{ store.Store }

// None of these stores connects, because the page for an unknown address doesn't read anything.
func TestEachStoreIsNamedWithoutItsLogin(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		reg := waybill.NewRegistry("shop")
		inPostgres := func(address string) store.Store {
			pool, err := pgxpool.New(t.Context(), address)
			if err != nil {
				b.t.Fatal(err)
			}
			b.t.Cleanup(pool.Close)
			st, err := postgres.New(pool, reg, postgres.Options{Namespace: "billing"})
			if err != nil {
				b.t.Fatal(err)
			}
			return st
		}
		inMySQL, err := mysql.New("mysql://ann:hunter-two@127.0.0.1:9/shop", reg)
		if err != nil {
			b.t.Fatal(err)
		}
		defer inMySQL.Close()
		folder := b.t.TempDir()
		for _, mistyped := range []string{
			"host=127.0.0.1 port=9 dbname= password=hunter-two", // as from a variable that isn't set
			"postgres://127.0.0.1:9/shop&password=hunter-two",
			"mysql://127.0.0.1:9/shop;user=ann;password=hunter-two",
		} {
			if strings.HasPrefix(mistyped, "mysql:") {
				st, err := mysql.New(mistyped, reg)
				if err != nil {
					b.t.Fatal(err)
				}
				defer st.Close()
				b.serve(st)
			} else {
				b.serve(inPostgres(mistyped))
			}
			b.lacks(b.get("rita", "other"), "hunter-two")
		}
		for want, st := range map[string]store.Store{
			"PostgreSQL shop at 127.0.0.1:9 Namespace billing":   inPostgres("postgres://ann:hunter-two@127.0.0.1:9/shop"),
			"PostgreSQL Namespace billing":                       inPostgres("postgres://127.0.0.1:9/hunter-two@127.0.0.1/shop"),
			"MySQL shop at 127.0.0.1:9 Namespace waybill":        inMySQL,
			"SQLite shop.db at " + folder + " Namespace waybill": sqlitetest.File(b.t, folder+"/shop.db", reg),
		} {
			for _, st := range []store.Store{st, tracedStore{st}} {
				b.serve(st)
				page := b.get("rita", "other")
				b.shows(page, 404, want)
				b.lacks(page, "hunter-two", "ann:")
			}
		}
	})
}

func TestEveryPageHasTheLabel(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.config.Label = hostile
		b.serve(b.store)
		for _, v := range views() {
			if v.method != http.MethodGet {
				continue
			}
			page := b.get("ada", strings.NewReplacer("{id}", "1", "{lane}", "crm").Replace(v.link()))
			if !strings.Contains(page.text(), hostile+" SQLite :memory: Namespace waybill") || strings.Contains(page.body, "<img") {
				b.t.Errorf("%s doesn't name its installation as text:\n%s", v.path, page.text())
			}
		}
		b.shows(b.get("rita", "api/"), 200, `"kind":"SQLite","database":":memory:","namespace":"waybill"}`)
	})
}

const (
	testTrace       = "4bf92f3577b34da6a3ce929d0e0e4736"
	testTraceparent = "00-" + testTrace + "-00f067aa0ba902b7-01"
)

func TestADeliveryLinksToItsTrace(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		for _, header := range []string{testTraceparent, "00-" + strings.Repeat("/.", 16) + "-00f067aa0ba902b7-01"} {
			b.fire(1, waybill.Event{Name: hostile, Payload: []byte("{}"), Headers: map[string]string{"traceparent": header}})
		}
		for _, template := range []string{"", `https://traces.example/x?q={"id":"{trace_id}"}`} {
			b.config.TraceURL = template
			b.serve(b.store)
			for _, path := range []string{"delivery/", "event/"} {
				page, query := b.get("rita", path+"1"), ""
				b.shows(page, 200, "Trace id "+testTrace)
				for _, link := range page.links(t, &url.URL{}) {
					if link.Host == "traces.example" {
						query = link.Query().Get("q")
					}
				}
				if linked := query == `{"id":"`+testTrace+`"}`; linked != (template != "") {
					b.t.Errorf("with the template %q, %s1 links to the query %q", template, path, query)
				}
				b.lacks(b.get("rita", path+"2"), "Trace id")
			}
		}
		b.shows(b.get("rita", "api/delivery/1"), 200, `"trace_id":"`+testTrace)

		for template, want := range map[string]string{
			"javascript:alert('{trace_id}')":                   "isn't an http or https URL",
			"traces.example/{trace_id}":                        "isn't an http or https URL",
			"https://traces.example/{id}":                      "doesn't contain {trace_id}",
			"https://ann:hunter-two@traces.example/{trace_id}": "contains a login",
		} {
			b.config.TraceURL = template
			if _, err := New(b.config); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
				b.t.Errorf("the template %s has the error %v, want %q", template, err, want)
			}
		}
	})
}

// The receivers answer with the key that they got. The deliveries of mail.old are older than its renaming.
func TestADeliveryShowsTheIdempotencyKeyOfItsReceiver(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		answer := func(_ context.Context, d *waybill.Delivery) error { d.Answer = d.IdempotencyKey(); return nil }
		targets := func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: "lyon"}, {Name: "porto"}}, nil
		}
		byKey := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(struct{}) string { return "acme" })}
		reg := b.store.Info().Registry
		reg.Add(waybill.Receiver{Key: "mail.new", Event: "paid", Run: answer})
		reg.Rename("mail.old", "mail.new")
		reg.Add(waybill.Receiver{Key: "each", Event: "paid", Run: answer, Targets: targets})
		reg.Add(waybill.Receiver{Key: "keyed", Event: "paid", Run: answer, Options: waybill.Options{Flow: byKey}})
		b.fire(1, waybill.Event{Name: "paid", Payload: []byte("{}")})
		if _, err := b.store.DB().Exec(`UPDATE waybill_delivery SET receiver = 'mail.old' WHERE receiver = 'mail.new'`); err != nil {
			b.t.Fatal(err)
		}
		b.work()
		time.Sleep(10 * time.Second)
		done := b.deliveries(store.Filter{Status: waybill.Succeeded})
		if len(done) != 4 {
			b.t.Fatalf("%d deliveries have succeeded, want 4", len(done))
		}
		for _, d := range done {
			b.shows(b.get("rita", "delivery/"+path(d.ID)), 200, "Idempotency key "+d.Answer)
			b.shows(b.get("rita", "api/delivery/"+path(d.ID)), 200, `"idempotency_key":"`+d.Answer)
		}
	})
}
