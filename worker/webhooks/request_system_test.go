//go:build system || soak

package webhooks

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
)

// These tests use real connections, and only to their own listeners.

var allowLoopback = Options{AllowNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}

// listen returns the URL of a server, and the number of its connections.
func listen(t *testing.T, handler http.HandlerFunc) (url string, connections *atomic.Int64) {
	connections = new(atomic.Int64)
	server := httptest.NewUnstartedServer(handler)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, connections
}

// sendOnce runs a delivery of an event that has headers.
func sendOnce(t *testing.T, endpoint Endpoint, options Options) error {
	t.Helper()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[order](reg, "order.placed")
	On(reg, "webhooks", endpointsOf, func(context.Context, string) (Endpoint, error) { return endpoint, nil }, options)
	return waybilltest.Run(t, reg, "webhooks", waybill.Envelope{Event: order{N: 7}, Headers: map[string]string{
		"tenant": "inner", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "baggage": "a=b",
	}}, "a")
}

func endpointAt(url string) Endpoint { return Endpoint{URL: url, Secrets: []string{NewSecret()}} }

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Fatalf("got the error %v, want one with %q", err, part)
	}
}

func TestInnerAddressGetsNoConnection(t *testing.T) {
	t.Parallel()
	url, connections := listen(t, func(http.ResponseWriter, *http.Request) {})
	for _, form := range []string{url, strings.Replace(url, "http:", "https:", 1)} {
		wantError(t, sendOnce(t, endpointAt(form), Options{}), "the address is not public")
	}
	if err := sendOnce(t, endpointAt(url), allowLoopback); err != nil || connections.Load() != 1 {
		t.Errorf("got %v and %d connections, want only the one with the exception", err, connections.Load())
	}
}

func TestRequestHasNoInnerHeader(t *testing.T) {
	t.Parallel()
	url, _ := listen(t, func(_ http.ResponseWriter, r *http.Request) {
		const want = "Accept Accept-Encoding Content-Length Content-Type User-Agent Webhook-Id Webhook-Signature Webhook-Timestamp"
		if got := strings.Join(slices.Sorted(maps.Keys(r.Header)), " "); got != want {
			t.Errorf("got the headers %s, want %s", got, want)
		}
		if body, _ := io.ReadAll(r.Body); string(body) != `{"N":7,"To":null}` {
			t.Errorf("got the body %s", body)
		}
	})
	if err := sendOnce(t, endpointAt(url), allowLoopback); err != nil {
		t.Error(err)
	}
}

func TestRedirectIsNotFollowed(t *testing.T) {
	t.Parallel()
	other, connections := listen(t, func(http.ResponseWriter, *http.Request) {})
	for _, status := range []int{301, 302, 303, 307, 308} {
		url, _ := listen(t, http.RedirectHandler(other, status).ServeHTTP)
		wantError(t, sendOnce(t, endpointAt(url), allowLoopback), "not followed")
	}
	if connections.Load() > 0 {
		t.Error("the target of a redirect got a connection")
	}
}

func TestErrorsAreShortAndHaveNoSecret(t *testing.T) {
	t.Parallel()
	secret := NewSecret()
	url, _ := listen(t, func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintln(w, "wrong:\x1b[2J", r.RequestURI, password, r.Header.Get("Authorization"), secret[len("whsec_"):])
		for r.Context().Err() == nil { // an answer without an end
			io.WriteString(w, strings.Repeat("x\n", 1000))
		}
	})
	url = strings.Replace(url, "//", "//ann:zq7password@", 1) + "/zq7path0?token=zq7query"
	for want, endpoint := range map[string]Endpoint{
		"401 Unauthorized (answer ":       {url, []string{secret}},
		"endpoint: url is not valid":      {strings.Replace(url, "zq7password", "zq7/password", 1), []string{secret}},
		"endpoint: url does not begin":    {"zq7password", []string{secret}},
		"endpoint: secret 2 is not valid": {url, []string{secret, "whsec_zq7!"}},
		"the secret is missing":           {url, nil},
	} {
		err := sendOnce(t, endpoint, allowLoopback)
		wantError(t, err, want)
		text := err.Error()
		hasSecret := strings.Contains(text, "zq7") || strings.Contains(text, secret[10:20]) || strings.Contains(text, "YW5uOnpx")
		if hasSecret || len(text) > 500 || strings.ContainsAny(text, "\n\x1b") || waybill.IsPermanent(err) {
			t.Errorf("got %q, want a short line without a secret, and another attempt", text)
		}
	}
}

func TestTimeoutEndsARequest(t *testing.T) {
	t.Parallel()
	url, _ := listen(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	options := allowLoopback
	options.Timeout = 50 * time.Millisecond
	wantError(t, sendOnce(t, endpointAt(url), options), "no answer within 50ms: deferred for 1s")
}
