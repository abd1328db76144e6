//go:build system || soak

package webhooks

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// listenAsProxy returns the URL of a proxy with a password. It connects only to the one address.
func listenAsProxy(t *testing.T, to string) (url string, connections *atomic.Int64) {
	url, connections = listen(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != to || r.Header.Get("Proxy-Authorization") != "Basic YW5uOnpxN3Bhc3N3b3Jk" {
			t.Errorf("the proxy got %s %s with %v", r.Method, r.Host, r.Header)
			return
		}
		far, err := net.Dial("tcp", to)
		if err != nil {
			t.Error(err)
			return
		}
		near, _, _ := w.(http.Hijacker).Hijack()
		context.AfterFunc(t.Context(), func() { near.Close(); far.Close() })
		io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(far, near)
		go io.Copy(near, far)
	})
	return withPassword(url), connections
}

func withPassword(url string) string { return strings.Replace(url, "//", "//ann:zq7password@", 1) }

func TestProxyGetsOnlyCheckedAddresses(t *testing.T) {
	t.Parallel()
	url, arrived := listen(t, func(_ http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Host, "localhost:") || r.Header.Get("Proxy-Authorization") != "" {
			t.Errorf("the endpoint got the host %s and %v", r.Host, r.Header)
		}
	})
	proxy, asked := listenAsProxy(t, strings.TrimPrefix(url, "http://"))
	byName := endpointAt(strings.Replace(url, "127.0.0.1", "localhost", 1))
	loopback := allowLoopback.AllowNetworks
	denied := []netip.Prefix{loopback[0], netip.MustParsePrefix("::1/128")}
	for _, endpoint := range []Endpoint{endpointAt(url), byName, endpointAt(strings.Replace(url, "http:", "https:", 1))} {
		wantError(t, sendOnce(t, endpoint, Options{Proxy: proxy}), "the address is not public")
		for _, proxy := range []string{proxy, ""} {
			options := Options{Proxy: proxy, AllowNetworks: loopback, DenyNetworks: denied}
			wantError(t, sendOnce(t, endpoint, options), "the address is in Options.DenyNetworks")
		}
	}
	if err := sendOnce(t, byName, Options{Proxy: proxy, AllowNetworks: loopback}); err != nil {
		t.Error(err)
	}
	if asked.Load() != 1 || arrived.Load() != 1 {
		t.Errorf("the proxy got %d connections and the endpoint %d, want only the allowed one", asked.Load(), arrived.Load())
	}
}

// Each delivery is in its last attempt, so a failure of the endpoint gives it up.
func TestFailureOfTheProxyIsNotTheCustomers(t *testing.T) {
	t.Parallel()
	answers := func(status int, challenge ...string) string {
		url, _ := listen(t, func(w http.ResponseWriter, r *http.Request) {
			if status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header()["Proxy-Authenticate"] = challenge
			http.Error(w, "zq7password "+r.Header.Get("Proxy-Authorization"), status)
		})
		return withPassword(url)
	}
	url, connections := listen(t, func(http.ResponseWriter, *http.Request) {})
	for proxy, ours := range map[string]bool{
		answers(407, "Basic"): true, answers(405): true, answers(0): true,
		strings.Replace(answers(200), "http:", "https:", 1):  true,
		strings.Replace(answers(200), "http:", "socks5:", 1): true,
		strings.Replace(answers(200), "zq7", "zq7/zq7", 1):   true,
		answers(403): false, answers(407): false, answers(502): false, answers(503): false, answers(504): false,
	} {
		options, givenUp := allowLoopback, false
		options.Proxy, options.MaxAttempts = proxy, 1
		options.GiveUp = func(context.Context, string, error) error { givenUp = true; return nil }
		err := sendOnce(t, endpointAt(url), options)
		wantError(t, err, "the proxy")
		text := err.Error()
		waits := strings.Contains(text, "deferred") && !strings.Contains(text, stored.EndpointError)
		if givenUp == ours || waits != ours || strings.Contains(text, "zq7") || strings.Contains(text, "YW5u") {
			t.Errorf("%s: got %q, given up: %t", proxy, text, givenUp)
		}
	}
	if connections.Load() > 0 {
		t.Error("a request went past the proxy")
	}
}
