//go:build system || soak

package post_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/worker/httpreceiver"
	"github.com/waybill-go/waybill/worker/webhooks"
)

// serverTLS has a certificate for 127.0.0.1, which all transports of these tests trust.
var serverTLS = func() *tls.Config {
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	x509.SetFallbackRoots(roots)
	return server.TLS
}()

// senders has each way to send a delivery by HTTP.
var senders = map[string]newRunFunc{
	"httpreceiver": func(t *testing.T, url string, timeout time.Duration) runFunc {
		return newReceiver(t, httpreceiver.Config{URL: url, Timeout: timeout})
	},
	"own transport": func(t *testing.T, url string, timeout time.Duration) runFunc {
		own := &http.Transport{ForceAttemptHTTP2: true}
		t.Cleanup(own.CloseIdleConnections)
		client := &http.Client{Transport: struct{ http.RoundTripper }{own}}
		return newReceiver(t, httpreceiver.Config{URL: url, Timeout: timeout, Client: client})
	},
	"webhooks": func(_ *testing.T, url string, timeout time.Duration) runFunc {
		lookup := func(context.Context, string) (webhooks.Endpoint, error) {
			return webhooks.Endpoint{URL: url, Secrets: []string{webhooks.NewSecret()}}, nil
		}
		type order struct{}
		reg := waybill.NewRegistry("shop")
		waybill.Declare[order](reg, "order.placed")
		webhooks.On(reg, "webhooks", func(context.Context, order) ([]string, error) { return nil, nil }, lookup, webhooks.Options{
			Options: waybill.Options{Timeout: timeout}, AllowNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		})
		return reg.Receiver("webhooks").Run
	},
}

// large is more than the buffers of a connection.
var large = []byte(`{"a":"` + strings.Repeat("x", 6<<20) + `"}`)

// listen calls serve for each connection, and closes them at the end of the test.
func listen(t *testing.T, serve func(net.Conn)) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(t.Context(), func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			context.AfterFunc(t.Context(), func() { conn.Close() })
			go serve(conn)
		}
	}()
	return listener.Addr().String()
}

// repeat writes a text until the other side has closed the connection.
func repeat(conn net.Conn, text string) {
	for _, err := io.WriteString(conn, text); err == nil; _, err = io.WriteString(conn, text) {
		time.Sleep(10 * time.Millisecond)
	}
}

// These are the types and flags of HTTP/2 frames, and a header.
const (
	data, headers, reset, settings, windowUpdate = 0, 1, 3, 4, 8

	endStream, endHeaders = 1, 4
	status200             = "\x88"
)

func frame(kind, flags, stream byte, payload string) string {
	return string([]byte{0, byte(len(payload) >> 8), byte(len(payload)), kind, flags, 0, 0, 0, stream}) + payload
}

// These settings let a client send a gigabyte, or nothing.
var (
	wideWindow = frame(settings, 0, 0, "\x00\x04\x40\x00\x00\x00") + frame(windowUpdate, 0, 0, "\x40\x00\x00\x00")
	noWindow   = frame(settings, 0, 0, "\x00\x04\x00\x00\x00\x00")
)

// acceptHTTP2 sends the first frames, and reads until the headers of a request have arrived.
func acceptHTTP2(raw net.Conn, first string) (conn net.Conn, ok bool) {
	conn = tls.Server(raw, serverTLS)
	io.WriteString(conn, first)
	io.CopyN(io.Discard, conn, int64(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
	return conn, nextStream(conn) > 0
}

// nextStream returns the stream of the next request, or 0.
func nextStream(conn net.Conn) byte {
	for head := make([]byte, 9); ; {
		if _, err := io.ReadFull(conn, head); err != nil {
			return 0
		}
		io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(head)>>8))
		if head[3] == headers {
			return head[8]
		}
	}
}

// eachSender runs the subtests together. They mostly wait, so they take no place among the parallel tests.
func eachSender(t *testing.T, name string, all *sync.WaitGroup, test func(*testing.T, newRunFunc)) {
	for sender, newRun := range senders {
		all.Go(func() { t.Run(name+"/"+sender, func(t *testing.T) { test(t, newRun) }) })
	}
}

// Each peer stops reading after the headers of the request, and then sends its answer.
func TestRunEndsWithAPeerThatStalls(t *testing.T) {
	t.Parallel()
	const ok, upgrade = "HTTP/1.1 200 OK\r\n", "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	small, begun := []byte("{}"), frame(headers, endHeaders, 1, status200)
	var all sync.WaitGroup
	defer all.Wait()
	for name, c := range map[string]struct {
		scheme, settings string // a peer with settings speaks HTTP/2
		payload          []byte
		answer, repeated string // the peer repeats a text until the sender closes the connection
	}{
		"accept":         {"http", "", small, "", ""},
		"TLS":            {"https", "", small, "", ""},
		"101":            {"http", "", small, upgrade, "x"},
		"1xx":            {"http", "", small, "", "HTTP/1.1 102 Processing\r\n\r\n"},
		"headers":        {"http", "", small, ok + "A: ", "x"},
		"body":           {"http", "", small, ok + "\r\n", "x"},
		"trailers":       {"http", "", small, ok + "Transfer-Encoding: chunked\r\n\r\n0\r\nA: ", "x"},
		"upload":         {"http", "", large, ok + "Content-Length: 0\r\n\r\n", "x"},
		"h2 settings":    {"https", "\x00", small, "", ""},
		"h2 headers":     {"https", wideWindow, small, frame(headers, 0, 1, status200), ""},
		"h2 body":        {"https", wideWindow, small, begun, ""},
		"h2 upload":      {"https", wideWindow, large, "", ""},
		"h2 late answer": {"https", wideWindow, large, begun + frame(data, 0, 1, string(large[:8000])), ""},
		"h2 window":      {"https", noWindow, large, begun, ""},
		"h2 window, end": {"https", noWindow, large, frame(headers, endHeaders|endStream, 1, status200), ""},
	} {
		eachSender(t, name, &all, func(t *testing.T, newRun newRunFunc) {
			var open, uploads atomic.Int64
			address := listen(t, func(conn net.Conn) {
				asked := false
				if c.settings != "" {
					conn, asked = acceptHTTP2(conn, c.settings)
					time.Sleep(500 * time.Millisecond) // a slow peer, so that the upload fills the buffers
				} else if c.scheme == "http" {
					_, err := http.ReadRequest(bufio.NewReader(conn))
					asked = err == nil
				}
				if io.WriteString(conn, c.answer); asked && c.repeated != "" {
					open.Add(1)
					repeat(conn, c.repeated)
					open.Add(-1)
				}
			})
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
				WroteHeaders: func() { uploads.Add(1) },
				WroteRequest: func(httptrace.WroteRequestInfo) { uploads.Add(-1) },
			})
			d, err := send(ctx, t, newRun(t, c.scheme+"://"+address, 1500*time.Millisecond), c.payload)
			if (err == nil) != (d.Answer == "200 OK") || (d.Answer == "" && !strings.Contains(err.Error(), "no answer within")) {
				t.Errorf("got %v after the answer %q", err, d.Answer)
			}
			poll.Until(t, "the end of the connection and the upload", func() bool { return open.Load() == 0 && uploads.Load() <= 0 })
		})
	}
}

func TestRunEndsWithAnyTransport(t *testing.T) {
	t.Parallel()
	proxy := &url.URL{Scheme: "http", Host: listen(t, func(net.Conn) {})}
	for name, transport := range map[string]http.RoundTripper{
		"a proxy that never answers CONNECT": &http.Transport{Proxy: http.ProxyURL(proxy)},
		"one that ignores the context": transportFunc(func(*http.Request) (*http.Response, error) {
			<-t.Context().Done()
			return nil, io.EOF
		}),
	} {
		config := httpreceiver.Config{URL: "https://" + proxy.Host, Timeout: 50 * time.Millisecond, Client: &http.Client{Transport: transport}}
		if _, err := send(t.Context(), t, newReceiver(t, config), nil); err == nil || !strings.Contains(err.Error(), "no answer within") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Requests of HTTP/2 share a connection, so one that times out must not close it.
func TestTimeoutDoesNotHarmOtherRequests(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	finish := make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthy" {
			requests.Add(1)
		}
		select {
		case <-finish:
		case <-r.Context().Done():
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	var healthy sync.WaitGroup
	healthy.Go(func() {
		run := newReceiver(t, httpreceiver.Config{URL: server.URL + "/healthy"})
		if _, err := send(t.Context(), t, run, []byte("{}")); err != nil || requests.Load() != 1 {
			t.Errorf("got %v and %d requests", err, requests.Load())
		}
	})
	poll.Until(t, "the healthy request", func() bool { return requests.Load() > 0 })
	hangs := newReceiver(t, httpreceiver.Config{URL: server.URL, Timeout: 100 * time.Millisecond})
	for range 15 {
		if _, err := send(t.Context(), t, hangs, large); err == nil {
			t.Error("a request without an answer has succeeded")
		}
	}
	close(finish)
	healthy.Wait()
}

// Only REFUSED_STREAM promises that the destination has not processed the request.
func TestRequestIsNotRepeatedAfterAStreamError(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	defer all.Wait()
	for name, c := range map[string]struct {
		code string
		want int64
	}{"PROTOCOL_ERROR": {"\x01", 1}, "INTERNAL_ERROR": {"\x02", 1}, "CANCEL": {"\x08", 1}, "REFUSED_STREAM": {"\x07", 2}} {
		eachSender(t, name, &all, func(t *testing.T, newRun newRunFunc) {
			var requests atomic.Int64
			address := listen(t, func(conn net.Conn) {
				conn, asked := acceptHTTP2(conn, wideWindow)
				for stream := byte(1); asked && stream > 0; stream = nextStream(conn) {
					if requests.Add(1) == 1 {
						io.WriteString(conn, frame(reset, 0, stream, "\x00\x00\x00"+c.code))
					} else {
						io.WriteString(conn, frame(headers, endHeaders|endStream, stream, status200))
					}
				}
			})
			_, err := send(t.Context(), t, newRun(t, "https://"+address, 20*time.Second), []byte("{}"))
			if got := requests.Load(); got != c.want || (err == nil) != (c.want == 2) {
				t.Errorf("got %d requests and %v, want %d", got, err, c.want)
			}
		})
	}
}
