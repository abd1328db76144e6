//go:build system || soak

package manual_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
)

func declareCRM(reg *waybill.Registry, baseURL string) {
	client := &http.Client{Timeout: 10 * time.Second}
	waybill.On(reg, "crm.sync", func(ctx context.Context, order OrderPlaced) error {
		url := fmt.Sprintf("%s/orders/%d", baseURL, order.ID)
		payload := waybill.DeliveryFrom(ctx).Event.Payload
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(payload))
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return waybill.Unavailable(err) // the CRM didn't respond at all
		}
		defer response.Body.Close()
		switch response.StatusCode {
		case http.StatusOK, http.StatusCreated, http.StatusNoContent:
			return nil
		case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return waybill.Unavailable(errors.New(response.Status))
		default:
			return errors.New(response.Status) // this order may be at fault, so use up an attempt
		}
	})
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
			reg := waybill.NewRegistry()
			waybill.Declare[OrderPlaced](reg, "order.placed")
			declareCRM(reg, crm.URL)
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
