package declare_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/waybilltest"
)

func open(t *testing.T, path string, reg *waybill.Registry, logger *slog.Logger) (st *sqlite.Store, closeStore func()) {
	t.Helper()
	st, err := sqlite.Open(t.Context(), path, reg, sqlite.Options{Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	return st, func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}
}

// fire records one event in a database.
func fire(t *testing.T, path string, reg *waybill.Registry) {
	t.Helper()
	st, closeStore := open(t, path, reg, slog.New(slog.DiscardHandler))
	defer closeStore()
	if _, err := st.FireNow(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
		t.Fatal(err)
	}
}

// runUntil runs the receivers until the condition is true. It returns the log.
func runUntil(t *testing.T, path string, reg *waybill.Registry, what string, done func(*sqlite.Store, *logtest.Log) bool) *logtest.Log {
	t.Helper()
	logger, log := logtest.New()
	st, closeStore := open(t, path, reg, logger)
	defer closeStore()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: logger}) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	poll.Until(t, what, func() bool { return done(st, log) })
	return log
}

// A receiver that is missing in a wrong file must keep its deliveries, without a spent attempt.
func TestDeliveriesOutliveAWrongFile(t *testing.T) {
	t.Parallel()
	const mail, crm = "- {key: mail, event: order.placed, exec: ['true']}\n", "- {key: crm, event: order.placed, exec: ['true']}\n"
	path := filepath.Join(t.TempDir(), "waybill.db")
	row := func(st *sqlite.Store, receiver string) store.Delivery {
		rows, err := st.Deliveries(t.Context(), store.Filter{Receiver: receiver})
		if err != nil || len(rows) != 1 {
			t.Fatalf("deliveries of %s: %v, %v, want one", receiver, rows, err)
		}
		return rows[0]
	}

	right, err := load(t, "receivers:\n"+mail+crm)
	if err != nil {
		t.Fatal(err)
	}
	wrong, err := load(t, "receivers:\n"+mail)
	if err != nil {
		t.Fatal(err)
	}
	fire(t, path, right)
	runUntil(t, path, wrong, "the delivery of mail", func(st *sqlite.Store, _ *logtest.Log) bool {
		if owed := row(st, "crm"); owed.Status != waybill.Pending || owed.Attempts != 0 {
			t.Errorf("with the wrong file the delivery of crm is %s after %d attempts", owed.Status, owed.Attempts)
		}
		return row(st, "mail").Status == waybill.Succeeded
	})
	runUntil(t, path, right, "the delivery of crm", func(st *sqlite.Store, _ *logtest.Log) bool {
		return row(st, "crm").Status == waybill.Succeeded
	})
}

func TestTooManyRequestsPostponesOnlyItsKey(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(requests) == 0 {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		}
		requests <- r.Header.Get("Waybill-Target")
	}))
	defer server.Close()
	reg, err := load(t, "receivers: [{key: a, event: x, max_attempts: 1, flow: {by: id}, http: '"+server.URL+"'}]")
	if err != nil {
		t.Fatal(err)
	}
	st := waybilltest.SQLite(t, reg)
	deliver := func(want waybilltest.Delivered, keys ...string) {
		t.Helper()
		for _, key := range keys {
			if _, err := st.FireNow(t.Context(), eventWith("x", fmt.Sprintf(`{"id": %q}`, key))); err != nil {
				t.Fatal(err)
			}
		}
		if got := waybilltest.Deliver(t, st); got != want {
			t.Fatalf("delivered %+v, want %+v", got, want)
		}
	}
	deliver(waybilltest.Delivered{Retried: 1}, "acme\n", "acme\n")
	deliver(waybilltest.Delivered{Succeeded: 1}, "acme\n", "zeta")
	waybilltest.Advance(t, st, 2*time.Minute)
	deliver(waybilltest.Delivered{Succeeded: 3})
	if got := <-requests + " " + <-requests; got != "acme%0A zeta" {
		t.Errorf("the first requests have the targets %q", got)
	}
}

// A destination that several databases use must not take an event of one for an event of the
// other, although both begin to count at 1.
func TestIdempotencyKeys(t *testing.T) {
	t.Parallel()
	var sent []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent = append(sent, r.Header.Get("Idempotency-Key"))
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer server.Close()
	dir := t.TempDir()
	reg, err := load(t, `
receivers:
- {key: post, event: order.placed, max_attempts: 3, http: '`+server.URL+`'}
- {key: run, event: order.placed, max_attempts: 3, exec: {command: [sh, -c, 'echo "$WAYBILL_IDEMPOTENCY_KEY" >>keys; exit 1'], dir: '`+dir+`'}}
`)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		st := waybilltest.SQLite(t, reg)
		if _, err := st.FireNow(t.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")}); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			waybilltest.Deliver(t, st)
			waybilltest.Advance(t, st, time.Hour)
		}
	}
	text, err := os.ReadFile(dir + "/keys")
	if err != nil {
		t.Fatal(err)
	}
	distinct := map[string]int{}
	for _, key := range append(sent, strings.Fields(string(text))...) {
		distinct[key]++
	}
	if len(distinct) != 4 {
		t.Errorf("2 receivers of 2 databases have the keys %v, want 4 of them", distinct)
	}
	for key, attempts := range distinct {
		if attempts != 3 {
			t.Errorf("%d attempts have the key %q, want 3", attempts, key)
		}
	}
}
