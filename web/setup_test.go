package web

import (
	"context"
	"errors"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testBundle is a dashboard below /waybill/ of an outbox with three receivers, one of them with a hostile name.
type testBundle struct {
	t       *testing.T
	store   *sqlite.Store
	log     *logtest.Log
	handler http.Handler
	config  Config
	down    atomic.Bool // the destination of crm.notify
}

// users are those that a request can name in the header User.
var users = map[string]User{
	"rita":  {"rita", Read, false},
	"paul":  {"paul", Read, true},
	"oscar": {"oscar", Operate, false},
	"ada":   {"ada", Administer, true},
}

func setup(t *testing.T) *testBundle {
	t.Helper()
	return setupWith(t, func(b *testBundle, reg *waybill.Registry) store.Store {
		b.store = sqlitetest.Memory(t, reg)
		return b.store
	})
}

// setupWith is setup for any database. The bundle's store stays nil, unless open sets it.
func setupWith(t *testing.T, open func(*testBundle, *waybill.Registry) store.Store) *testBundle {
	t.Helper()
	b := &testBundle{t: t}
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "crm.notify", Event: "order.placed", Options: waybill.Options{Lane: "crm", MaxAttempts: 2}, Run: func(context.Context, *waybill.Delivery) error {
		if b.down.Load() {
			return errors.New("POST https://crm.example/orders: 503 Service Unavailable")
		}
		return nil
	}})
	reg.Add(waybill.Receiver{Key: "mail.receipt", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	reg.Add(waybill.Receiver{Key: hostile, Event: hostile, Options: waybill.Options{MaxAttempts: 1}, Run: func(context.Context, *waybill.Delivery) error {
		return errors.New(hostile)
	}})
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	logger, log := logtest.New()
	b.log = log
	b.config = Config{Store: open(b, reg), Logger: logger, Who: func(r *http.Request) (User, bool) {
		user, known := users[r.Header.Get("User")]
		return user, known
	}}
	dashboard, err := New(b.config)
	if err != nil {
		t.Fatal(err)
	}
	b.handler = http.StripPrefix("/waybill", dashboard)
	return b
}

// inBubble runs a test with a clock that jumps, so that minutes of an incident cost nothing.
func inBubble(t *testing.T, test func(b *testBundle)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(setup(t)) })
}

// work starts relays and a worker, until end is called or the test ends.
func (b *testBundle) work() (end func()) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	logger, _ := logtest.New()
	options := bridge.Options{Logger: logger, Poll: 5 * time.Second} // fewer polls make the tests fast
	go func() { done <- bridge.Run(ctx, b.store, local.New(), options) }()
	end = sync.OnceFunc(func() {
		stop()
		if err := <-done; err != nil {
			b.t.Error(err)
		}
	})
	b.t.Cleanup(end)
	return end
}

// fire records events, and returns the id of the last one.
func (b *testBundle) fire(n int, event waybill.Event) (id int64) {
	b.t.Helper()
	for range n {
		ids, err := b.store.FireAll(b.t.Context(), event)
		if err != nil {
			b.t.Fatal(err)
		}
		id = ids[0]
	}
	return id
}

// hostile is a text that a browser must show as it is.
const hostile = `"'><script>alert(1)</script><img src=x onerror=alert(1)>&{{.}}`

const secretPayload = `{"card":"4111-1111","customer":{"id":7}}`

var order = waybill.Event{Name: "order.placed", Payload: []byte(secretPayload)}

// incident makes all deliveries to crm.notify fail, and returns one of them.
func (b *testBundle) incident() store.Delivery {
	b.t.Helper()
	b.down.Store(true)
	end := b.work()
	b.fire(3, order)
	time.Sleep(time.Minute)
	end() // saves the polls of idle relays
	time.Sleep(9*time.Minute - 10*time.Second)
	b.work()
	time.Sleep(10 * time.Second)
	failed := b.deliveries(store.Filter{Status: waybill.Failed})
	if len(failed) != 3 {
		b.t.Fatalf("%d deliveries have failed, want 3", len(failed))
	}
	return failed[0]
}

func (b *testBundle) deliveries(filter store.Filter) []store.Delivery {
	b.t.Helper()
	found, err := b.store.Deliveries(b.t.Context(), filter)
	if err != nil {
		b.t.Fatal(err)
	}
	return found
}

// answer is what the dashboard has answered.
type answer struct {
	status int
	body   string
	header http.Header
}

func (b *testBundle) send(user string, r *http.Request) answer {
	r.Header.Set("User", user)
	recorder := httptest.NewRecorder()
	b.handler.ServeHTTP(recorder, r)
	body, _ := io.ReadAll(recorder.Body)
	return answer{recorder.Code, string(body), recorder.Header()}
}

// get returns a page, as in get("rita", "deliveries?q=status:failed").
func (b *testBundle) get(user, path string) answer {
	return b.send(user, httptest.NewRequest(http.MethodGet, "/waybill/"+path, nil))
}

// post sends a form, as in post("oscar", "retry", "reason=again").
func (b *testBundle) post(user, path, form string) answer {
	r := httptest.NewRequest(http.MethodPost, "/waybill/"+path, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return b.send(user, r)
}

// shows checks the status of a page, and that its text has all parts.
func (b *testBundle) shows(got answer, status int, parts ...string) {
	b.t.Helper()
	text := got.text()
	if got.status != status {
		b.t.Errorf("status %d, want %d; the page:\n%s", got.status, status, text)
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			b.t.Errorf("the page does not say %q:\n%s", part, text)
		}
	}
}

var tags, spaces = regexp.MustCompile(`<[^>]*>`), regexp.MustCompile(`\s+`)

// text returns what a reader sees of a page.
func (a answer) text() string {
	return html.UnescapeString(spaces.ReplaceAllString(tags.ReplaceAllString(a.body, " "), " "))
}

var links = regexp.MustCompile(`(?:href|src|action|formaction)="([^"]*)"`)

// links returns the addresses on a page, as a browser sees them.
func (a answer) links(t *testing.T, page *url.URL) (all []*url.URL) {
	t.Helper()
	for _, found := range links.FindAllStringSubmatch(a.body, -1) {
		link, err := page.Parse(html.UnescapeString(found[1]))
		if err != nil {
			t.Errorf("%s has the link %q: %v", page, found[1], err)
			continue
		}
		all = append(all, link)
	}
	return all
}
