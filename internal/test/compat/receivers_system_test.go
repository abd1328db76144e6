//go:build system || soak

package compat

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/waybill-go/waybill/worker/httpreceiver"
)

func TestCompatibleHTTPReceiver(t *testing.T) {
	t.Parallel()
	seen := make(chan []string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		seen <- append(factsOf("header", r.Header), "method "+r.Method, "body "+string(body))
	}))
	defer server.Close()
	run, err := httpreceiver.New(httpreceiver.Config{URL: server.URL})
	check(t, err)
	check(t, run(t.Context(), delivery()))
	Check(t, "receiver-http", <-seen)
}
