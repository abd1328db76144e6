package httpreceiver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// maxAge is how long a connection is used for new requests. Without it, steady traffic would
// go to the first address of a host for ever, although its name has another one now.
const maxAge = time.Minute

// dialTimeout is above 5 seconds, because a resolver asks its second name server only after that time.
const dialTimeout = 10 * time.Second

// shared is the default transport of all receivers.
var shared = &transport{dial: (&net.Dialer{Timeout: dialTimeout, KeepAlive: 30 * time.Second}).DialContext}

// transport uses a new http.Transport after maxAge, because that has no age limit.
type transport struct {
	dial func(ctx context.Context, network, address string) (net.Conn, error)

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
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            t.dial,
			ForceAttemptHTTP2:      true,
			TLSClientConfig:        &tls.Config{Renegotiation: tls.RenegotiateFreelyAsClient}, // as IIS asks for
			TLSHandshakeTimeout:    dialTimeout,
			ExpectContinueTimeout:  time.Second,
			MaxIdleConns:           512,
			MaxIdleConnsPerHost:    64,
			IdleConnTimeout:        30 * time.Second,
			MaxResponseHeaderBytes: 64 << 10,
		}
	}
	return t.current
}
