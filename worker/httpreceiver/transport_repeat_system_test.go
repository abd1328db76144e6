//go:build system || soak

package httpreceiver_test

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

// The destination reads a request and closes its connection, and 20 connections are idle.
func TestAttemptRepeatsItsRequestOnce(t *testing.T) {
	t.Parallel()
	const idle = 20
	for _, closes := range []int64{1, 100} {
		var requests atomic.Int64
		all := make(chan struct{})
		config := httpreceiver.Config{Client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idle}}}
		defer config.Client.CloseIdleConnections()
		config.URL = serve(t, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.ReadAll(r.Body)
			switch n := requests.Add(1); {
			case n == idle:
				close(all)
			case n > idle && n <= idle+closes:
				panic(http.ErrAbortHandler)
			}
			select {
			case <-all:
			case <-r.Context().Done():
			}
		})
		var opening sync.WaitGroup
		for range idle {
			opening.Go(func() { _ = run(t, config, delivery()) })
		}
		opening.Wait()
		err := run(t, config, delivery())
		if sent := requests.Load() - idle; sent != 2 || (err == nil) != (closes == 1) || (err != nil && !strings.Contains(err.Error(), "without an answer")) {
			t.Errorf("the destination closes %d connections: %d requests and the error %v", closes, sent, err)
		}
	}
}

// A firewall or a restarted proxy ends idle connections, and the sender notices it at their next use.
func TestFirstAttemptArrivesAfterIdleConnectionsHaveEnded(t *testing.T) {
	t.Parallel()
	const idle = 6
	for _, name := range []string{"default client", "own client", "wrapped client", "HTTP/2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			all := make(chan struct{})
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); len(body) > 0 && requests.Add(1) == idle {
					close(all)
				}
				select {
				case <-all:
				case <-r.Context().Done():
				}
			}))
			listener := &forgetful{Listener: server.Listener}
			server.Listener, server.EnableHTTP2 = listener, name == "HTTP/2"
			defer server.Close()
			var config httpreceiver.Config
			if name == "default client" {
				server.Start()
			} else {
				server.StartTLS()
				config.Client = server.Client()
				config.Client.Transport.(*http.Transport).MaxIdleConnsPerHost = idle
			}
			if name == "wrapped client" {
				config.Client = &http.Client{Transport: struct{ http.RoundTripper }{config.Client.Transport}}
			}
			config.URL = server.URL
			send, err := httpreceiver.New(config)
			if err != nil {
				t.Fatal(err)
			}
			var opening sync.WaitGroup
			for range idle {
				opening.Go(func() { _ = send(t.Context(), delivery()) })
			}
			opening.Wait()
			listener.forgotten.Store(listener.accepted.Load())
			for range idle {
				if err := send(t.Context(), delivery()); err != nil {
					t.Error(err)
				}
			}
			if got := requests.Load() - idle; got != idle {
				t.Errorf("%d requests arrived, want %d", got, idle)
			}
		})
	}
}

// forgetful ends its first connections when they are used again.
type forgetful struct {
	net.Listener
	accepted, forgotten atomic.Int64
}

func (l *forgetful) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &numberedConn{conn, l, l.accepted.Add(1)}, err
}

type numberedConn struct {
	net.Conn
	listener *forgetful
	number   int64
}

func (c *numberedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.number <= c.listener.forgotten.Load() {
		c.Close()
		return 0, io.EOF
	}
	return n, err
}

// The server ends each connection with GOAWAY after its first request, and refuses the others.
// nginx does that after keepalive_requests.
func TestFirstAttemptArrivesAfterGoAway(t *testing.T) {
	t.Parallel()
	const deliveries = 30
	var requests atomic.Int64
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
			const headersFrame, status200 = 1, "\x88"
			_, _ = io.CopyN(io.Discard, conn, int64(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
			io.WriteString(conn, "\x00\x00\x00\x04\x00\x00\x00\x00\x00") // SETTINGS
			for frame, answered := make([]byte, 9), false; ; {
				if _, err := io.ReadFull(conn, frame); err != nil {
					return
				}
				_, _ = io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(frame)>>8))
				if frame[3] == headersFrame && !answered {
					answered = true
					requests.Add(1)
					stream := string(frame[5:])
					io.WriteString(conn, "\x00\x00\x08\x07\x00\x00\x00\x00\x00"+stream+"\x00\x00\x00\x00") // GOAWAY
					io.WriteString(conn, "\x00\x00\x01\x01\x05"+stream+status200)                          // HEADERS
				}
			}
		},
	}
	server.StartTLS()
	defer server.Close()
	var sending sync.WaitGroup
	for range deliveries {
		sending.Go(func() {
			if err := run(t, httpreceiver.Config{URL: server.URL, Client: server.Client()}, delivery()); err != nil {
				t.Error(err)
			}
		})
	}
	sending.Wait()
	if got := requests.Load(); got != deliveries {
		t.Errorf("%d requests arrived, want %d", got, deliveries)
	}
}
