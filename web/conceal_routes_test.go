package web

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/connect/admin"
	"github.com/waybill-go/waybill/internal/feature/schedule"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/metrics"
	"github.com/waybill-go/waybill/store"
)

// A marker is a value of a payload or a header. Its end names the way on which it can reach a page.
var marker = regexp.MustCompile(`SECRET[a-z]+`)

func marked(name, source string) waybill.Event {
	return waybill.Event{Name: name, Payload: []byte(`{"card":"SECRET` + source + `"}`)}
}

// quotingRegistry has receivers and a schedule that quote their payloads in every possible text.
func quotingRegistry() *waybill.Registry {
	quote := func(e *waybill.Event) error { return fmt.Errorf("refused %s and %v", e.Payload, e.Headers) }
	targets := func(_ context.Context, e *waybill.Event) ([]waybill.Target, error) { return nil, quote(e) }
	fails := func(_ context.Context, d *waybill.Delivery) error { return quote(d.Event) }
	ordered := &waybill.Flow{Ordered: true, Key: func(*waybill.Registry, *waybill.Event) (string, error) { return "acme", nil }}
	reg := waybill.NewRegistry("shop")
	for _, r := range []waybill.Receiver{
		{Key: "failed", Run: fails, Options: waybill.Options{MaxAttempts: 1}},
		{Key: "retrying", Run: fails},
		{Key: "blocked", Run: fails, Options: waybill.Options{MaxAttempts: 1, Flow: ordered}},
		{Key: "panic", Run: func(_ context.Context, d *waybill.Delivery) error { panic(quote(d.Event)) }},
		{Key: "deferred", Run: func(_ context.Context, d *waybill.Delivery) error {
			return fmt.Errorf("%w: %w", quote(d.Event), waybill.Defer(time.Hour))
		}},
		{Key: "answer", Run: func(_ context.Context, d *waybill.Delivery) error { d.Answer = string(d.Event.Payload); return nil }},
		{Key: "targets", Run: fails, Targets: targets},
		{Key: "unplanned", Run: fails, Targets: targets, Options: waybill.Options{Subscribe: true}},
		{Key: "missed", Run: fails},
	} {
		r.Event = r.Key
		reg.Add(r)
	}
	waybill.Every(reg, "report", "@every 1m", func(time.Time) waybill.Event { return marked("targets", "schedule") })
	waybill.EveryKey(reg, "scan", func(string, time.Time) (waybill.Event, error) { return marked("targets", "schedule"), nil })
	return reg
}

// quoteEverywhere runs a program until the store has each kind of text that can quote a payload. It returns the
// program's handler for metrics and health.
func (b *testBundle) quoteEverywhere() http.Handler {
	t, ctx, quiet := b.t, b.t.Context(), slog.New(slog.DiscardHandler)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, queue := filepath.Join(t.TempDir(), "shop.db"), local.New()
	b.store = sqlitetest.File(t, file, quotingRegistry())
	b.config.Store, b.config.Queue = b.store, queue
	collector := metrics.New(metrics.Config{Store: b.store, Backlog: true, Queue: queue, Logger: quiet})
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() {
		ended <- bridge.Run(running, b.store, queue, bridge.Options{
			Logger: quiet, Poll: 5 * time.Second, RelayHooks: collector.RelayHooks(), WorkerHooks: collector.WorkerHooks(),
		})
	}()
	t.Cleanup(func() { stop(); must(nil, <-ended) })
	time.Sleep(time.Second)

	for _, name := range []string{"failed", "retrying", "blocked", "blocked", "panic", "deferred", "answer"} {
		event := marked(name, name)
		event.Headers = map[string]string{"tenant": "SECRETheader"}
		b.fire(1, event)
	}
	other := sqlitetest.File(t, file, waybill.NewRegistry("shop"))
	must(other.FireAll(ctx, marked("unplanned", "unplanned"), marked("missed", "missed")))
	must(sqlitetest.File(t, file, waybill.NewRegistry("billing")).FireAll(ctx, marked("targets", "replay")))
	must(b.store.DB().Exec(`UPDATE waybill_event SET service = NULL WHERE service = 'billing'`)) // so that only a replay plans it
	must(b.store.DB().Exec(`INSERT INTO waybill_incoming (name, payload) VALUES ('targets', '{"card":"SECRETincoming"}')`))
	former := schedule.Row{Name: "former", Current: schedule.Line{Spec: "@daily", Next: time.Now()}}
	must(schedule.TableOf(b.store).Write(ctx, former))
	must(nil, b.store.Transaction(ctx, "", func(ctx context.Context, tx any, _ store.Store) error {
		return schedule.SetKey(ctx, b.store, port.TxOf(tx), schedule.KeyChange{Schedule: "scan", Key: "acme", Spec: "* * * * *"})
	}))
	startBatch(b.t, other, "stuck", marked("targets", "following"))
	startBatch(b.t, b.store, "waiting", waybill.Event{Name: "done"}, marked("retrying", "retrying"), marked("failed", "failed"))
	time.Sleep(6 * time.Minute)

	handler, err := admin.Handler(admin.Config{
		Metrics: collector, Live: func() error { return nil },
		Ready: func(ctx context.Context) error { return bridge.Check(ctx, b.store, queue) },
	})
	must(nil, err)
	return handler
}

// Each route gets each of these forms, and refuses those that it has no use for.
var walkedForms = strings.Fields(`
	- payload=true q=status:failed q=error:refused q=acme name=retrying name=unplanned name=blocked name=deferred
	receiver=blocked receiver=deferred receiver=unplanned receiver=targets receiver=blocked&target=acme
	receiver=blocked&rate=1/s kind=removed&receiver=missed schedule=report schedule=former schedule=scan id=1 batch=1`)

// walk sends each form to each route of the router, and returns the routes that have shown each marker.
func (b *testBundle) walk(user User) map[string][]string {
	b.config.Who = func(*http.Request) (User, bool) { return user, true }
	b.serve(b.store)
	// Pages come first. The actions that remove rows are at the beginning of the alphabet.
	var reads, actions []string
	for _, route := range slices.Backward(slices.Sorted(maps.Keys(newDashboard(b.config).routes()))) {
		if strings.HasPrefix(route, "GET ") {
			reads = append(reads, route)
		} else if user.Role > Read {
			actions = append(actions, route)
		}
	}
	if actions != nil {
		actions = append(actions, "GET /api/event/{id}") // with the records of the actions
	}
	shown, works := map[string][]string{}, map[string]bool{}
	for _, route := range slices.Concat(reads, actions) {
		method, pattern, _ := strings.Cut(route, " ")
		page := route
		if method == http.MethodPost { // one of its two routes can leave nothing to do for the other
			page = strings.TrimPrefix(pattern, "/api")
		}
		for _, address := range b.addresses(method, pattern) {
			ctx, cancel := context.WithCancel(b.t.Context())
			if method == http.MethodGet {
				time.AfterFunc(time.Millisecond, cancel) // ends a stream
			}
			got := b.send("", httptest.NewRequestWithContext(ctx, method, "/waybill"+address, nil))
			cancel()
			works[page] = works[page] || got.status < 400
			for _, found := range marker.FindAllString(fmt.Sprint(got.header, got.body), -1) {
				shown[found] = slices.Compact(append(shown[found], route))
			}
		}
	}
	for page, ok := range works {
		if !ok && user.Role == Administer && page != "GET /{page}" {
			b.t.Errorf("%s has refused all forms: add one to walkedForms", page)
		}
	}
	return shown
}

func (b *testBundle) addresses(method, pattern string) (all []string) {
	pattern = strings.NewReplacer("{$}", "", "{lane}", "default").Replace(pattern)
	forms, ids := walkedForms, 1
	if strings.Contains(pattern, "{id}") {
		events, err := b.store.Events(b.t.Context(), store.EventFilter{Limit: -1})
		if err != nil {
			b.t.Fatal(err)
		}
		forms, ids = forms[:2], len(events)
	}
	for id := 1; id <= ids; id++ {
		for _, form := range forms {
			if form = strings.TrimPrefix(form, "-"); method == http.MethodPost {
				form += "&reason=test"
			}
			all = append(all, strings.ReplaceAll(pattern, "{id}", fmt.Sprint(id))+"?"+form)
		}
	}
	return all
}

func TestNoRouteShowsAPayload(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	all := []User{users["ada"], {"adam", Administer, false}, {"oscar", Operate, false}, {"rita", Read, false}}
	for _, user := range soak.First(2, all) {
		t.Run(user.Name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := &testBundle{t: t, config: Config{Logger: slog.New(slog.DiscardHandler)}}
				process := b.quoteEverywhere()
				for _, path := range []string{"/metrics", "/livez", "/readyz"} { // they have no login
					got := httptest.NewRecorder()
					process.ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
					if got.Code != http.StatusOK || marker.Match(got.Body.Bytes()) {
						t.Errorf("%s: status %d: %s", path, got.Code, got.Body)
					}
				}
				shown := b.walk(user)
				if !user.Payloads {
					for found, routes := range shown {
						t.Errorf("%s is in the answers of %q", found, routes)
					}
					return
				}
				want := strings.Fields(`SECRETanswer SECRETblocked SECRETdeferred SECRETfailed SECRETfollowing SECRETheader SECRETincoming
					SECRETmissed SECRETpanic SECRETreplay SECRETretrying SECRETschedule SECRETunplanned`)
				if diff := cmp.Diff(want, slices.Sorted(maps.Keys(shown))); diff != "" {
					t.Errorf("the markers that a user with payloads sees (-want +got):\n%s", diff)
				}
				if !slices.Contains(shown["SECRETreplay"], "POST /api/replay") {
					t.Errorf("the replay has not quoted its event, but only %q", shown["SECRETreplay"])
				}
			})
		})
	}
}
