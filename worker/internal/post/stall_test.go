//go:debug x509usefallbackroots=1

package post_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

type (
	runFunc    = func(context.Context, *waybill.Delivery) error
	newRunFunc = func(t *testing.T, url string, timeout time.Duration) runFunc
)

func newReceiver(t *testing.T, config httpreceiver.Config) runFunc {
	run, err := httpreceiver.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// send runs a delivery, and fails the test if the run does not end.
func send(ctx context.Context, t *testing.T, run runFunc, payload []byte) (d *waybill.Delivery, err error) {
	d = &waybill.Delivery{Target: "a", Attempt: 1, MaxAttempts: 9, Event: &waybill.Event{Name: "order.placed", Version: 1, Payload: payload}}
	ended := make(chan error, 1)
	go func() { ended <- run(d.Context(ctx, nil), d) }()
	select {
	case err = <-ended:
	case <-time.After(30 * time.Second):
		t.Fatal("the run did not end")
	}
	return d, err
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestPanicOfATransportFailsOnlyItsRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		client := &http.Client{Transport: transportFunc(func(*http.Request) (*http.Response, error) { panic("broken") })}
		run := newReceiver(t, httpreceiver.Config{URL: "http://127.0.0.1", Client: client})
		if _, err := send(t.Context(), t, run, nil); err == nil || !strings.Contains(err.Error(), "panic: broken") {
			t.Errorf("got %v", err)
		}
	})
}
