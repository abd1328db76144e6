package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// behindProxy returns a handler that removes a prefix from the address, and names it in a header.
func behindProxy(prefix string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest, found := strings.CutPrefix(r.RequestURI, prefix)
		if !found {
			http.NotFound(w, r)
			return
		}
		inner := httptest.NewRequest(r.Method, "/"+strings.TrimPrefix(rest, "/"), r.Body)
		inner.Header = r.Header.Clone()
		inner.Header.Set("X-Forwarded-Prefix", prefix)
		next.ServeHTTP(w, inner)
	})
}

// visit follows redirects as a browser does, and returns the answer with its address.
func (b *testBundle) visit(address *url.URL) (answer, *url.URL) {
	b.t.Helper()
	for range 3 {
		got := b.send("ada", httptest.NewRequest(http.MethodGet, address.RequestURI(), nil))
		if got.header.Get("Location") == "" {
			return got, address
		}
		next, err := address.Parse(got.header.Get("Location"))
		if err != nil {
			b.t.Fatal(err)
		}
		address = next
	}
	b.t.Fatalf("%s redirects again and again", address)
	return answer{}, nil
}

func TestLinksBelowAPrefix(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(1, order)
		dashboard, err := New(b.config)
		if err != nil {
			t.Fatal(err)
		}
		mounted := http.StripPrefix("/waybill", dashboard)
		for name, c := range map[string]struct {
			handler http.Handler
			home    string
		}{
			"a proxy":               {behindProxy("/waybill", dashboard), "/waybill"},
			"a proxy with a path":   {behindProxy("/ops/out%20box", dashboard), "/ops/out%20box"},
			"a program":             {mounted, "/waybill"},
			"a proxy and a program": {behindProxy("/ops", mounted), "/ops/waybill"},
		} {
			b.handler = c.handler
			for _, typed := range []string{"", "/", "?done=x", "/delivery/1", "/deliveries/", "//errors", "/api"} {
				address, _ := url.Parse("http://example.com" + c.home + typed)
				got, address := b.visit(address)
				if got.status != 200 {
					t.Errorf("%s: %s has the status %d", name, address, got.status)
				}
				for _, link := range got.links(t, address) {
					if !strings.HasPrefix(link.EscapedPath()+"/", c.home+"/") {
						t.Errorf("%s: %s links to %s", name, address, link)
					}
				}
			}
		}
	})
}

// Any client can send the header. It must not lead to another site, or change the pages of others.
func TestAWrongPrefixIsIgnored(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		dashboard, err := New(b.config)
		if err != nil {
			t.Fatal(err)
		}
		b.handler = dashboard
		home, _ := url.Parse("http://example.com/")
		open := func(prefix string) answer {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("X-Forwarded-Prefix", prefix)
			return b.send("ada", r)
		}
		if got := open("/other"); got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("a cache may keep the page: %v", got.header)
		}
		for _, prefix := range []string{
			"", "/", "//other.example", `/\other.example`, "https://other.example", "/\t/other.example", "other",
			"/.//other.example", "/other?", "/other#", `/other"><img src=x>`,
		} {
			got := open(prefix)
			for _, link := range got.links(t, home) {
				if strings.Contains(link.String(), "other") {
					t.Errorf("with the prefix %q, the page links to %s", prefix, link)
				}
			}
			b.shows(got, 200, "crm.notify")
		}
	})
}
