//go:build system || soak

package declare_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
)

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
