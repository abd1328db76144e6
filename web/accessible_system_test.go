//go:build system || soak

package web

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

var (
	screenshots = flag.String("screenshots", "", "`folder` for screenshots of all pages")
	axe         = flag.String("axe", "", "`file` axe.min.js of the npm package axe-core, to check the pages also with it")
)

// inDocs has the heights of the screenshots in docs/operate/dashboard.md. The flag -update writes them.
var inDocs = map[string]int{"overview": 1500, "deliveries": 800, "delivery": 760, "receiver": 1550, "queue": 2150}

func save(t *testing.T, path string, page *browser.Page) {
	t.Helper()
	if err := os.WriteFile(path, page.Screenshot(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// shop returns the outbox of a shop after a busy hour. The CRM has been down for ten minutes.
func shop(t *testing.T) *sqlite.Store {
	t.Helper()
	declare := func(reg *waybill.Registry, began time.Time) {
		add := func(key, event, lane string, attempts int, run func(*waybill.Delivery) error) {
			reg.Add(waybill.Receiver{Key: key, Event: event, Options: waybill.Options{Lane: lane, MaxAttempts: attempts}, Run: func(_ context.Context, d *waybill.Delivery) error { return run(d) }})
		}
		add("crm.notify", "order.placed", "crm", 20, func(d *waybill.Delivery) error {
			time.Sleep(time.Duration(90+d.ID*37%120)*time.Millisecond + max(0, time.Since(began)-42*time.Minute)/1000)
			if time.Since(began) > 50*time.Minute {
				return errors.New("POST https://crm.example/orders: 503 Service Unavailable")
			}
			return nil
		})
		add("mail.receipt", "order.placed", "mail", 3, func(d *waybill.Delivery) error {
			time.Sleep(time.Duration(d.ID%5) * 300 * time.Millisecond)
			if d.ID%20 == 7 && d.Attempt == 1 {
				return errors.New("POST https://mail.example/send: dial tcp 192.0.2.4:443: i/o timeout")
			}
			return nil
		})
		add("search.index", "order.placed", "", 1, func(d *waybill.Delivery) error {
			if d.Event.ID%50 == 17 {
				return fmt.Errorf("PUT https://search.example/orders/%d: 422 Unprocessable Entity {\"error\":\"the field total is missing\"}", d.Event.ID)
			}
			return nil
		})
		reg.Add(waybill.Receiver{
			Key: "warehouse.pack", Event: "order.paid",
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: []string{"hamburg", "lyon", "porto"}[time.Now().Second()%3]}}, nil
			},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
	}
	return afterAnHour(t, declare, func(random *rand.Rand) waybill.Event {
		event := waybill.Event{Name: "order.placed", Payload: fmt.Appendf(nil, `{"order":%d,"customer":{"id":%d,"name":"Ada"},"total":"49.90"}`, random.IntN(9000), random.IntN(900))}
		event.Headers = map[string]string{"traceparent": fmt.Sprintf("00-%016x%016x-00f067aa0ba902b7-01", random.Uint64(), random.Uint64())}
		if random.IntN(3) == 0 {
			event.Name = "order.paid"
		}
		return event
	})
}

// shopWithTasks returns the store of a program that only has an Asynq Outbox. Some of its images are broken.
func shopWithTasks(t *testing.T) *sqlite.Store {
	t.Helper()
	key := stored.AsynqOutbox("default")
	declare := func(reg *waybill.Registry, _ time.Time) {
		reg.Add(waybill.Receiver{
			Key: key, Event: key, Options: waybill.Options{Lane: "asynq-default", MaxAttempts: 3},
			Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: event.Headers["type"]}}, nil
			},
			Run: func(_ context.Context, d *waybill.Delivery) error {
				time.Sleep(time.Duration(80+d.ID*37%120) * time.Millisecond)
				if d.ID%7 == 0 && d.Event.Headers["type"] == "image:resize" {
					return errors.New("decode the image: unknown format")
				}
				return nil
			},
		})
	}
	return afterAnHour(t, declare, func(random *rand.Rand) waybill.Event {
		taskType := []string{"email:welcome", "image:resize", "search:index"}[random.IntN(3)]
		options := fmt.Sprintf(`{"id":"%016x","type":%q}`, random.Uint64(), taskType)
		return waybill.Event{Name: key, Payload: []byte(`{"user":7}`), Headers: map[string]string{"type": taskType, stored.AsynqHeader: options}}
	})
}

// afterAnHour returns a store in which receivers have worked for an hour of simulated time.
func afterAnHour(t *testing.T, declare func(*waybill.Registry, time.Time), next func(*rand.Rand) waybill.Event) *sqlite.Store {
	t.Helper()
	file, reg := filepath.Join(t.TempDir(), "shop.db"), waybill.NewRegistry("shop")
	var processes []store.Process
	var end time.Time
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		declare(reg, began)
		st := sqlitetest.FewPolls(sqlitetest.File(t, file, reg), 5*time.Second)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		logger, _ := logtest.New()
		options := bridge.Options{Logger: logger, Poll: 5 * time.Second} // fewer polls make the test fast
		go func() { done <- bridge.Run(ctx, st, local.New(), options) }()
		random := rand.New(rand.NewPCG(1, 2))
		for time.Since(began) < time.Hour {
			if _, err := st.FireAll(ctx, next(random)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Duration(random.IntN(20_000)) * time.Millisecond)
		}
		processes, _ = st.Processes(ctx)
		end = time.Now()
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	st := sqlitetest.File(t, file, reg) // outside the bubble
	st.SetClockOffset(time.Until(end))  // as if the hour was over just now
	for _, process := range processes {
		process.Version = "v1.4.2"
		if process.Queue != nil {
			process.Queue.Polling = "" // a real shop has notifications
		}
		if err := st.Heartbeat(t.Context(), process); err != nil {
			t.Fatal(err)
		}
	}
	return st
}

// limitedShop returns an outbox with a blocked key, and a backlog that waits for a rate.
func limitedShop(t *testing.T) *sqlite.Store {
	t.Helper()
	b := setup(t)
	addOrdered(b.store.Info().Registry, "customer 42")
	b.post("ada", "limit", "receiver=crm.notify&rate=1/h&reason=overload")
	b.declareReport()
	b.declareStatements("007", "acme", "broken-bikes", longName)
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: "audit.log", Event: "order.*", Options: waybill.Options{Subscribe: true},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	b.fire(1, payment("false"))
	b.fire(17, payment("true"))
	b.fire(5, order)
	b.work()
	poll.Until(t, "a blocked key", func() bool { return strings.Contains(b.get("ada", "api/delivery/2").body, "blocked_by") })
	return b.store
}

// shopWithBadRows returns an outbox with incoming rows that cannot be fired.
func shopWithBadRows(t *testing.T) *sqlite.Store {
	t.Helper()
	b := setup(t)
	b.refuseCards()
	b.insert("order.placed", `{"id": 7`)
	b.insert("card.added", secretPayload)
	b.work()
	poll.Until(t, "failed rows", func() bool { return strings.Contains(b.get("ada", "api/incoming").body, "no bank") })
	return b.store
}

var longName = strings.Repeat("Warehouse", 10)

// shopWithLongNames returns an outbox in which names, keys and errors are long, and have no spaces.
func shopWithLongNames(t *testing.T) *sqlite.Store {
	t.Helper()
	b := setup(t)
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: longName, Event: longName, Options: waybill.Options{MaxAttempts: 1, Flow: &waybill.Flow{Ordered: true}},
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: longName}}, nil
		},
		Run: func(context.Context, *waybill.Delivery) error { return errors.New(longName + longName) },
	})
	b.fire(2, waybill.Event{Name: longName, Payload: fmt.Appendf(nil, `{%q:%[1]q}`, longName)})
	b.work()
	poll.Until(t, "a blocked key", func() bool { return strings.Contains(b.get("ada", "api/delivery/2").body, "blocked_by") })
	return b.store
}

// Every page can be read in the dark, on a phone and without JavaScript, and by a screen reader.
func TestPagesAreAccessible(t *testing.T) {
	t.Parallel()
	var tasks *sqlite.Store // its pages have the same templates, so they only open for pictures
	if *update || *screenshots != "" {
		tasks = shopWithTasks(t)
	}
	busy, empty, broken := shop(t), setup(t).store, setup(t).store
	sqlitetest.Break(t, broken)
	limited, incoming, long := limitedShop(t), shopWithBadRows(t), shopWithLongNames(t)
	failed, err := busy.Deliveries(t.Context(), store.Filter{Status: waybill.Failed, Receiver: "search.index"})
	if err != nil || len(failed) == 0 {
		t.Fatalf("%d deliveries have failed, %v", len(failed), err)
	}
	batches, order := setup(t).store, waybill.Event{Name: "order.placed", Payload: []byte("{}")}
	startBatch(t, batches, "", waybill.Event{Name: "import.done"})
	startBatch(t, batches, "orders of March", waybill.Event{Name: "import.done"}, order, order)
	script := ""
	if *axe != "" {
		text, err := os.ReadFile(*axe)
		if err != nil {
			t.Fatal(err)
		}
		script = string(text)
	}
	tab := browser.Start(t).NewPage(browser.Options{})
	looks := map[string]browser.Options{"": {}, "-dark": {Dark: true}, "-phone": {Width: 400, Height: 844}, "-phone-dark": {Width: 400, Height: 844, Dark: true}}
	for _, c := range []struct {
		name  string
		store *sqlite.Store
		path  string
	}{
		{"overview", busy, ""}, // the manual's pictures come first, while the shop's heartbeats are fresh
		{"receiver", busy, "receiver?name=crm.notify"},
		{"delivery", busy, "delivery/" + path(failed[0].ID) + "?payload=1"},
		{"deliveries", busy, "deliveries"},
		{"queue", tasks, "receiver?name=default"},
		{"tasks-overview", tasks, ""},
		{"tasks", tasks, "deliveries?q=status:failed"},
		{"task", tasks, "delivery/7"},
		{"tasks-errors", tasks, "errors"},
		{"sizing-lane", busy, "sizing/mail?question=burst&backlog=30000&arrivals=2"},
		{"failed", busy, "deliveries?q=status:failed"},
		{"retrying", busy, "deliveries?q=status:retrying"},
		{"found", busy, "deliveries?q=customer.id=7"},
		{"names", busy, "deliveries?q=order"},
		{"nothing", busy, "deliveries?q=globex"},
		{"unknown", busy, "other"},
		{"event", busy, "event/" + path(failed[0].EventID)},
		{"receivers", busy, "receivers"},
		{"receiver-day", busy, "receiver?name=crm.notify&range=day"},
		{"receiver-keys", limited, "receiver?name=ledger.book"},
		{"errors", busy, "errors"},
		{"retry", busy, "retry?receiver=search.index"},
		{"replay", busy, "replay?reopen=1&event=" + path(failed[0].EventID)},
		{"prune", busy, "prune?older_than=30m"},
		{"pause", busy, "pause?receiver=crm.notify"},
		{"sizing", busy, "sizing"},
		{"subscriptions", limited, "subscriptions"},
		{"limits", limited, "limits"},
		{"schedules", limited, "schedules"},
		{"schedule-key", limited, "schedules?key=broken-bikes"},
		{"schedule-keys", limited, "schedule_keys?schedule=statements"},
		{"batches", batches, "batches"},
		{"batch", batches, "batch/2"},
		{"cancel-batch", batches, "cancel_batch?batch=2"},
		{"empty-batches", empty, "batches"},
		{"limit", limited, "limit?receiver=crm.notify&rate=20/s"},
		{"blocked", limited, ""},
		{"blocked-delivery", limited, "delivery/2"},
		{"incoming-problem", incoming, ""},
		{"incoming", incoming, "incoming"},
		{"delete-incoming", incoming, "delete_incoming?failed=true"},
		{"long", long, ""},
		{"long-deliveries", long, "deliveries"},
		{"long-delivery", long, "delivery/1?payload=show"},
		{"long-event", long, "event/1"},
		{"long-errors", long, "errors"},
		{"long-limits", long, "limits"},
		{"long-receiver", long, "receiver?name=" + longName},
		{"empty-incoming", empty, "incoming"},
		{"empty-schedules", empty, "schedules"},
		{"empty", empty, ""},
		{"empty-deliveries", empty, "deliveries"},
		{"empty-errors", empty, "errors"},
		{"broken", broken, ""},
	} {
		if c.store == nil {
			continue
		}
		logger, _ := logtest.New()
		dashboard, err := New(Config{Store: c.store, Who: anyone, Logger: logger, Label: "production", TraceURL: "https://traces.example/{trace_id}"})
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(dashboard)
		tab.Open(server.URL + "/" + c.path)
		for look, options := range looks {
			tab.Emulate(options)
			for _, barrier := range tab.Barriers() {
				t.Errorf("%s%s: %s", c.name, look, barrier)
			}
			if script != "" {
				tab.Eval(script + "; 0")
				violations := tab.Eval(`axe.run().then(r => r.violations.map(v => v.id + ": " + v.help + "\n" + v.nodes.map(n => n.html + " " + n.failureSummary).join("\n")))`)
				for _, violation := range violations.([]any) {
					t.Errorf("%s%s: %s", c.name, look, violation)
				}
			}
			if *screenshots != "" {
				options.Height = min(3000, int(tab.Eval("document.documentElement.scrollHeight").(float64)))
				tab.Emulate(options)
				save(t, filepath.Join(*screenshots, c.name+look+".webp"), tab)
			}
		}
		if height := inDocs[c.name]; *update && height > 0 {
			tab.Emulate(browser.Options{Height: height})
			tab.Eval(`document.querySelector(".installation span").lastChild.data = " at /var/lib/shop"`) // not a temporary folder
			save(t, "../docs/operate/dashboard-"+c.name+".webp", tab)
		}
		server.Listener.Close()         // otherwise pages connect again, and Close waits for them
		server.CloseClientConnections() // pages wait for changes
		server.Close()
	}
}
