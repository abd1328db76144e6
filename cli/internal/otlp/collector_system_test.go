//go:build system || soak

package otlp

import (
	"compress/gzip"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

func upload(t *testing.T, endpoint string) error {
	t.Helper()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)
	c, err := collectorFromEnv()
	if err != nil {
		return err
	}
	defer c.Stop(t.Context())
	return c.UploadTraces(t.Context(), []*tracepb.ResourceSpans{{SchemaUrl: "the spans"}})
}

func TestCollectorWithCertificatesAndCompression(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body []byte
		if plain, err := gzip.NewReader(r.Body); err == nil {
			body, _ = io.ReadAll(plain)
		}
		if !strings.Contains(string(body), "the spans") || r.Header.Get("Content-Encoding") != "gzip" {
			t.Errorf("the body is %q, with the headers %v", body, r.Header)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	key, _ := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	certificate := &pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}
	for name, block := range map[string]*pem.Block{"CERTIFICATE": certificate, "TRACES_CLIENT_CERTIFICATE": certificate, "CLIENT_KEY": {Type: "PRIVATE KEY", Bytes: key}} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("OTEL_EXPORTER_OTLP_"+name, path)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")
	if err := upload(t, server.URL); err != nil {
		t.Error(err)
	}
}

func TestCollectorRetries(t *testing.T) {
	for _, c := range []struct {
		status     int // of the first answer; 0 is none
		retryAfter string
		requests   int64
	}{{503, "", 2}, {429, "0", 2}, {0, "", 2}, {503, "3600", 1}, {400, "", 1}, {500, "", 1}} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) > 1 {
				return
			}
			if c.status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Retry-After", c.retryAfter)
			w.WriteHeader(c.status)
		}))
		if err := upload(t, server.URL); requests.Load() != c.requests || (err == nil) != (c.requests == 2) {
			t.Errorf("%+v: %d requests and the error %v", c, requests.Load(), err)
		}
		server.Close()
	}
}

func TestCollectorTimeout(t *testing.T) {
	ended := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ended }))
	defer server.Close()
	defer close(ended)
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "50")
	if err := upload(t, server.URL); err == nil || !strings.Contains(err.Error(), "within 50ms") {
		t.Errorf("the error is %v", err)
	}
}

// Each certificate is its own authority, and the collector accepts only its current one.
func TestCollectorUsesTheCurrentCertificates(t *testing.T) {
	certificateFile, keyFile := filepath.Join(t.TempDir(), "certificate"), filepath.Join(t.TempDir(), "key")
	var current atomic.Pointer[tls.Config]
	renew := func() {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		key, _ := x509.MarshalPKCS8PrivateKey(private)
		text, authorities := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), x509.NewCertPool()
		authorities.AppendCertsFromPEM(text)
		keyText := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
		for path, text := range map[string][]byte{certificateFile: text, keyFile: keyText} { // new files, as from Kubernetes
			if err := errors.Join(os.WriteFile(path+".new", text, 0o600), os.Rename(path+".new", path)); err != nil {
				t.Fatal(err)
			}
		}
		current.Store(&tls.Config{
			Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
			ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: authorities,
		})
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), nil }}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	renew()
	for name, value := range map[string]string{
		"ENDPOINT": server.URL, "CERTIFICATE": certificateFile, "CLIENT_CERTIFICATE": certificateFile, "CLIENT_KEY": keyFile,
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_"+name, value)
	}
	c, err := collectorFromEnv()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Stop(t.Context())
	for renewals := range 3 {
		if err := c.UploadTraces(t.Context(), nil); err != nil {
			t.Fatalf("after %d renewals: %v", renewals, err)
		}
		renew()
	}
}

// The collector answers with HTTP/2, and then stops reading. Its connection accepts no further write.
func TestUploadEndsIfTheCollectorStopsReading(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
			io.WriteString(conn, "\x00\x00\x06\x04\x00\x00\x00\x00\x00\x00\x04\x40\x00\x00\x00") // SETTINGS with a wide window
			io.WriteString(conn, "\x00\x00\x04\x08\x00\x00\x00\x00\x00\x40\x00\x00\x00")         // WINDOW_UPDATE
			io.CopyN(io.Discard, conn, 100_000)
			time.Sleep(200 * time.Millisecond) // the upload fills the buffers
			const status200, data = "\x00\x00\x01\x01\x04\x00\x00\x00\x01\x88", "\x00\x00\x01\x00\x00\x00\x00\x00\x01x"
			io.WriteString(conn, status200+data)
			<-t.Context().Done()
		},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "500")
	c, err := collectorFromEnv()
	if err != nil {
		t.Fatal(err)
	}
	c.currentTransport().TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	ended := make(chan error, 1)
	go func() {
		ended <- c.UploadTraces(t.Context(), []*tracepb.ResourceSpans{{SchemaUrl: strings.Repeat("x", 8<<20)}})
	}()
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Error("the upload did not end")
	}
}
