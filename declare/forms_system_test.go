//go:build system || soak

package declare_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLineBreakAfterSecret(t *testing.T) {
	t.Setenv("WAYBILL_DECLARE_TOKEN", "t0ps3cret\r\n")
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/t0ps3cret/x" || r.Header.Get("Token") != "t0ps3cret" {
			t.Errorf("the request has %q and %q", r.URL, r.Header)
		}
	}))
	defer server.Close()
	reg, err := load(t, `receivers:
- key: a
  event: x
  http:
    url: >
      `+server.URL+`/${WAYBILL_DECLARE_TOKEN}/x
    headers: {Token: '${WAYBILL_DECLARE_TOKEN}'}`)
	if err == nil {
		err = run(t, reg, "a")
	}
	if err != nil {
		t.Fatal(err)
	}
}
