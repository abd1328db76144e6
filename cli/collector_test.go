package cli

import (
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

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

func TestWrongCollectorOptionsAreOnlyWarnings(t *testing.T) {
	for _, name := range []string{"TIMEOUT", "COMPRESSION", "CERTIFICATE", "CLIENT_KEY"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("OTEL_TRACES_EXPORTER", "otlp")
			t.Setenv("OTEL_EXPORTER_OTLP_"+name, "wrong")
			if c, err := collectorFromEnv(); c == nil || err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("the collector is %v, with the error %v", c, err)
			}
		})
	}
}
