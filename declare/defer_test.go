package declare_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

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
