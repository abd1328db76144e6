//go:build system || soak

package manual_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func declareCRM(reg *waybill.Registry, url string) error {
	run, err := httpreceiver.New(httpreceiver.Config{URL: url, Timeout: 10 * time.Second, WaitWhileDown: true})
	if err != nil {
		return err
	}
	reg.Add(waybill.Receiver{Key: "crm.sync", Event: "order.placed", Run: run})
	return nil
}

func TestWaitOutAnOutage(t *testing.T) {
	t.Parallel()
	checkExample(t, "outage_system_test.go", "failures.md", "## When a destination is down")
	const noResponse, attempts = 0, 20
	for _, c := range []struct {
		name   string
		status int64
		want   waybilltest.Delivered
	}{
		{"no response", noResponse, waybilltest.Delivered{Retried: attempts, Succeeded: 1}},
		{"503", http.StatusServiceUnavailable, waybilltest.Delivered{Retried: attempts, Succeeded: 1}},
		{"400", http.StatusBadRequest, waybilltest.Delivered{Retried: attempts - 1, Failed: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var status atomic.Int64
			status.Store(c.status)
			crm := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if status.Load() == noResponse {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(int(status.Load()))
			}))
			t.Cleanup(crm.Close)
			reg := waybill.NewRegistry("shop")
			waybill.Declare[OrderPlaced](reg, "order.placed")
			noError(t, declareCRM(reg, crm.URL))
			st := waybilltest.SQLite(t, reg)
			if _, err := st.FireNow(t.Context(), OrderPlaced{ID: 1}); err != nil {
				t.Fatal(err)
			}

			wait := 10 * time.Second
			if c.want.Failed > 0 {
				wait = 8 * time.Hour // longer than any backoff
			}
			var got waybilltest.Delivered
			for run := range attempts + 1 {
				if run == attempts {
					status.Store(http.StatusNoContent)
				}
				ran := waybilltest.Deliver(t, st)
				got.Succeeded += ran.Succeeded
				got.Failed += ran.Failed
				got.Retried += ran.Retried
				waybilltest.Advance(t, st, wait)
			}
			if got != c.want {
				t.Errorf("the runs were %+v, want %+v", got, c.want)
			}
		})
	}
}

// During maintenance, the CRM's load balancer redirects every request to a page that answers 200.
func TestCRMGetsEveryOrderAfterRedirects(t *testing.T) {
	t.Parallel()
	for _, redirect := range []int{301, 302, 303, 307, 308} {
		var isBack atomic.Bool
		var orders atomic.Int64
		crm := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/maintenance":
			case isBack.Load():
				orders.Add(1)
			default:
				http.Redirect(w, r, "/maintenance", redirect)
			}
		}))
		t.Cleanup(crm.Close)
		reg := waybill.NewRegistry("shop")
		waybill.Declare[OrderPlaced](reg, "order.placed")
		noError(t, declareCRM(reg, crm.URL))
		st := waybilltest.SQLite(t, reg)
		_, err := st.FireAll(t.Context(), OrderPlaced{ID: 1}, OrderPlaced{ID: 2})
		noError(t, err)

		waybilltest.Deliver(t, st)
		isBack.Store(true)
		waybilltest.Advance(t, st, time.Minute)
		waybilltest.Deliver(t, st)
		if got := orders.Load(); got != 2 {
			t.Errorf("after the status %d, the CRM got %d of 2 orders", redirect, got)
		}
	}
}
