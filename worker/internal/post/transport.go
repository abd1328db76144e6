package post

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/waybill-go/waybill/internal/base/roundtrip"
)

// maxAge is how long a connection is used for new requests. Without it, steady traffic would
// go to the first address of a host for ever, although its name has another one now.
const maxAge = time.Minute

// dialTimeout is above 5 seconds, because a resolver asks its second name server only after that time.
const dialTimeout = 10 * time.Second

// keepAlive is the time between two probes of an idle connection.
const keepAlive = 30 * time.Second

// shared is the default transport of all receivers.
var shared http.RoundTripper = &transport{
	dial:  (&net.Dialer{Timeout: dialTimeout, KeepAlive: keepAlive}).DialContext,
	proxy: http.ProxyFromEnvironment,
}

// Guarded returns a transport that passes each address to check, after the lookup of the host and before it
// connects. So a host cannot have one address for the check and another one for the request. The transport
// ignores the proxy of the environment, because check would then get only the proxy's address.
//
// With a proxy, each connection is a tunnel through it. timeout is that of a request.
func Guarded(check func(address string) error, proxy string, timeout time.Duration) http.RoundTripper {
	if proxy != "" {
		return &transport{dial: tunnel{proxy, check, min(dialTimeout, timeout/2)}.dial}
	}
	control := func(_, address string, _ syscall.RawConn) error { return check(address) }
	return &transport{dial: (&net.Dialer{Timeout: dialTimeout, KeepAlive: keepAlive, Control: control}).DialContext}
}

// transport uses a new http.Transport after maxAge, because that has no age limit.
type transport struct {
	dial  func(ctx context.Context, network, address string) (net.Conn, error)
	proxy func(*http.Request) (*url.URL, error) // can be nil

	mu      sync.Mutex
	current *http.Transport
	since   time.Time
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	return t.latest().RoundTrip(request)
}

func (t *transport) latest() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil || time.Since(t.since) >= maxAge {
		if t.current != nil { // connections in use end after their request
			go t.current.CloseIdleConnections()
		}
		t.since = time.Now()
		t.current = &http.Transport{
			Proxy:                  t.proxy,
			DialContext:            t.dial,
			ForceAttemptHTTP2:      true,
			TLSClientConfig:        &tls.Config{Renegotiation: tls.RenegotiateFreelyAsClient}, // as IIS asks for
			TLSHandshakeTimeout:    dialTimeout,
			ExpectContinueTimeout:  time.Second,
			MaxIdleConns:           512,
			MaxIdleConnsPerHost:    64,
			IdleConnTimeout:        30 * time.Second,
			MaxResponseHeaderBytes: 64 << 10,
			HTTP2:                  &http.HTTP2Config{WriteByteTimeout: maxAge}, // for writes outside a request
		}
	}
	return t.current
}

// roundTrip sends a request, and repeats it once on a new connection if an old one has ended.
//
// net/http would repeat it on the other idle connections. Those have often ended as well, and a
// request that crashes the destination would arrive on each of them. With HTTP/2, net/http
// waits for seconds after a GOAWAY, and does not repeat a request after a lost connection.
func roundTrip(transport http.RoundTripper, request *http.Request) (*http.Response, error) {
	var reused, answered atomic.Bool
	first := request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) {
			if info.Reused || isHTTP2(info.Conn) { // HTTP/2 calls an old connection new until its first request
				reused.Store(true)
			}
		},
		GotFirstResponseByte: func() { answered.Store(true) },
	}))
	first.GetBody = nil // so the transport cannot repeat the request
	response, err := roundtrip.Do(transport, sentWhole(first))
	if err == nil || !reused.Load() || answered.Load() || isReset(err) || request.Context().Err() != nil {
		return response, err
	}
	second := request.Clone(request.Context())
	if second.Body, err = request.GetBody(); err != nil {
		return nil, err
	}
	return roundtrip.Do(withNewConnections(transport), sentWhole(second))
}

// isReset reports whether a destination has ended a stream of HTTP/2 that it may have processed. net/http exports
// no type for this error.
func isReset(err error) bool {
	return strings.Contains(err.Error(), "stream error") && !strings.Contains(err.Error(), "REFUSED_STREAM")
}

func isHTTP2(conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2"
}

// withNewConnections returns a transport that opens a connection for each request. A transport of
// an unknown type stays as it is, and so follows the rules of net/http.
func withNewConnections(pooled http.RoundTripper) http.RoundTripper {
	switch pooled := pooled.(type) {
	case *transport:
		return withNewConnections(pooled.latest())
	case *http.Transport:
		single := pooled.Clone()
		single.DisableKeepAlives = true
		single.ForceAttemptHTTP2 = pooled.TLSNextProto["h2"] != nil // a clone can offer HTTP/2 without speaking it
		return single
	}
	return pooled
}
