//go:build system || soak

package declare_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestHTTPReceiverSendsRequest(t *testing.T) {
	t.Parallel()
	var got *http.Request
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = r
		body, _ = io.ReadAll(r.Body)
	}))
	defer server.Close()
	reg, err := load(t, `
receivers:
- key: crm
  event: order.placed
  http:
    url: `+server.URL+`/${WAYBILL_DECLARE_TOKEN}
    method: put
    headers:
      Authorization: Bearer ${WAYBILL_DECLARE_TOKEN}
      X-Plain: "$5 and $${HOME}"
- {key: short, event: order.placed, http: '`+server.URL+`/short'}
`)
	if err != nil {
		t.Fatal(err)
	}
	if err := run(t, reg, "crm"); err != nil {
		t.Fatalf("run crm: %v", err)
	}
	if got.Method != "PUT" || got.URL.Path != "/t0ps3cret" || string(body) != `{"a":1}` {
		t.Errorf("request = %s %s %q", got.Method, got.URL.Path, body)
	}
	if a, x := got.Header.Get("Authorization"), got.Header.Get("X-Plain"); a != "Bearer t0ps3cret" || x != "$5 and ${HOME}" {
		t.Errorf("headers = %q and %q", a, x)
	}
	if err := run(t, reg, "short"); err != nil || got.URL.Path != "/short" {
		t.Errorf("run short: %v, path %s", err, got.URL.Path)
	}
}
