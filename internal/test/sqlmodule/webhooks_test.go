//go:build system || soak

package sqlmodule_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/worker/webhooks"
)

// verify checks a request with the standard's library.
func verify(secret string, body []byte, headers http.Header) error {
	verifier, err := standard.NewWebhook(secret)
	if err != nil {
		return err
	}
	return verifier.Verify(body, headers)
}

func wantNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStandardLibraryVerifiesReceiverOfAFile(t *testing.T) {
	const payload = `{ "a" : 12345678901234567890, "b":"<&\u00e9é>" }` + "\n" // encoding/json would change it
	secret, old := webhooks.NewSecret(), webhooks.NewSecret()
	t.Setenv("SECRET", secret+"\n")
	t.Setenv("OLD_SECRET", old)
	seen := make(chan http.Header, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if verify(secret, body, r.Header) != nil || verify(old, body, r.Header) != nil || string(body) != payload {
			t.Errorf("%q is not the payload with both signatures: %v", body, r.Header)
		}
		if verify(webhooks.NewSecret(), body, r.Header) == nil || verify(secret, body[:len(body)-1], r.Header) == nil {
			t.Error("the signature also holds for another secret or body")
		}
		seen <- r.Header
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer server.Close()
	path, reg := filepath.Join(t.TempDir(), "receivers.yaml"), waybill.NewRegistry("shop")
	const file = "receivers: [{key: crm, event: e, http: {url: '%s', sign: ['${SECRET}', '${OLD_SECRET}']}}]"
	wantNoError(t, os.WriteFile(path, fmt.Appendf(nil, file, server.URL), 0o600))
	wantNoError(t, declare.Load(reg, path))
	st := waybilltest.SQLite(t, reg)
	forged := map[string]string{"webhook-id": "a.b", "webhook-timestamp": "1", "webhook-signature": "v1,AAAA"}
	_, err := st.FireNow(t.Context(), waybill.Event{Name: "e", Payload: []byte(payload), Headers: forged})
	wantNoError(t, err)

	waybilltest.Deliver(t, st)
	firstSecond := time.Now().Unix()
	poll.Until(t, "the next second", func() bool { return time.Now().Unix() > firstSecond })
	waybilltest.Advance(t, st, time.Minute)
	waybilltest.Deliver(t, st)
	if len(seen) != 2 {
		t.Fatalf("got %d requests, want 2", len(seen))
	}
	first, second := <-seen, <-seen
	id := first.Get("Webhook-Id")
	if !regexp.MustCompile(`^[-0-9a-f]{36}$`).MatchString(id) || second.Get("Webhook-Id") != id {
		t.Errorf("the ids are %s and %s, want the same UUID", id, second.Get("Webhook-Id"))
	}
	if first.Get("Webhook-Timestamp") >= second.Get("Webhook-Timestamp") {
		t.Error("the second attempt has no new timestamp")
	}
}

// customer is an endpoint that changes its secret while it gets requests.
type customer struct {
	mu       sync.Mutex
	old, new string
	requests int
	accepted map[string]bool // by id
}

// These are the requests after which the application adds the new secret, the customer begins to use it, and
// the application removes the old one. They are further apart than the number of requests at a time.
const addedAfter, usedAfter, removedAfter, eventCount = 5, 10, 15, 20

func (c *customer) secrets() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.requests < addedAfter:
		return []string{c.old}
	case c.requests < removedAfter:
		return []string{c.new, c.old}
	}
	return []string{c.new}
}

// receive refuses the first request, so that the endpoint is also postponed once.
func (c *customer) receive(w http.ResponseWriter, r *http.Request) error {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if c.requests == 1 {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else {
		c.accepted[r.Header.Get("Webhook-Id")] = true
	}
	if c.requests <= usedAfter {
		return verify(c.old, body, r.Header)
	}
	return verify(c.new, body, r.Header)
}

func (c *customer) hasAll() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.accepted) == eventCount
}

func TestStandardLibraryVerifiesEachRequestDuringARotation(t *testing.T) {
	all := []string{"postgres river", "postgres rabbitmq"}
	for _, kind := range stores.Kinds() {
		all = append(all, kind.Name+" local", kind.Name+" asynq")
	}
	for _, names := range all {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			ids := []string{"a", "b", "c", "d", "e"}
			customers := map[string]*customer{}
			for _, id := range ids {
				customers[id] = &customer{old: webhooks.NewSecret(), new: webhooks.NewSecret(), accepted: map[string]bool{}}
			}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if err := customers[r.URL.Path[1:]].receive(w, r); err != nil {
					t.Errorf("%s: %v", r.URL.Path, err)
				}
			}))
			t.Cleanup(server.Close)
			st := serveWebhooks(t, names, ids, func(_ context.Context, id string) (webhooks.Endpoint, error) {
				return webhooks.Endpoint{URL: server.URL + "/" + id, Secrets: customers[id].secrets()}, nil
			})
			for id := range int64(eventCount) {
				_, err := st.FireAll(t.Context(), orderPlaced{ID: id})
				wantNoError(t, err)
			}
			for id, c := range customers {
				poll.Until(t, "all events at endpoint "+id, c.hasAll)
			}
		})
	}
}

// serveWebhooks sends each orderPlaced to all endpoints until the test ends. names has a store and a queue.
func serveWebhooks(
	t *testing.T, names string, ids []string, lookup func(context.Context, string) (webhooks.Endpoint, error),
) (st store.Store) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	all := func(context.Context, orderPlaced) ([]string, error) { return ids, nil }
	webhooks.On(reg, "webhooks", all, lookup, webhooks.Options{
		Options:       waybill.Options{Lane: services.Unique(t)},
		AllowNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	})
	reg.AddLane(waybill.DefaultLane, waybill.LaneOptions{External: true}) // other tests have a queue of that name

	storeName, queueName, _ := strings.Cut(names, " ")
	kinds := stores.Kinds()
	db := kinds[slices.IndexFunc(kinds, func(k stores.Kind) bool { return k.Name == storeName })].New(t)
	st = db.Open(reg)
	queue := openQueue(t, queueName, db.Pool)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := bridge.Run(t.Context(), st, queue, bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
			t.Error(err)
		}
	})
	return st
}

func openQueue(t *testing.T, name string, pool *pgxpool.Pool) (queue backend.TaskBackend) {
	var err error
	switch name {
	case "local":
		return local.New()
	case "asynq":
		queue, err = asynq.Open(services.Redis(t))
	case "rabbitmq":
		queue, err = amqp.Open(services.RabbitMQ(t))
	case "river":
		_, err = river.Migrate(t.Context(), pool)
		wantNoError(t, err)
		queue, err = river.Open(t.Context(), pool)
	}
	wantNoError(t, err)
	if closer, ok := queue.(io.Closer); ok {
		t.Cleanup(func() { closer.Close() })
	}
	return queue
}
