package cli

import (
	"net/http/httptest"
	"testing"

	"github.com/waybill-go/waybill/web"
)

// Without a file of users, the dashboard must not listen where other machines reach it.
func TestDashboardWithoutUsersStaysLocal(t *testing.T) {
	t.Parallel()
	for _, listen := range []string{":8080", "0.0.0.0:8080", "[::]:8080", "192.0.2.1:8080", "shop.example:8080"} {
		for _, header := range []string{"", "X-Forwarded-User"} {
			if _, err := (uiFlags{listen: listen, header: header}).who(nil); err == nil {
				t.Errorf("%s is accepted with the header %q", listen, header)
			}
		}
	}
}

func TestUsersBehindAProxyCanSeePayloads(t *testing.T) {
	t.Parallel()
	f := uiFlags{listen: "127.0.0.1:8080", headerPayloads: true}
	if _, err := f.who(nil); err == nil {
		t.Error("--user-header-payloads is accepted alone")
	}
	f.header = "X-User"
	who, err := f.who(nil)
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequest("GET", "http://127.0.0.1:8080/", nil)
	request.Header.Set("X-User", "ann")
	if user, _ := who(request); !user.Payloads {
		t.Errorf("got %+v", user)
	}
}

func TestDocumentedProxyHeader(t *testing.T) {
	t.Parallel()
	who, err := uiFlags{listen: "127.0.0.1:8080", header: documented(t, "operate/dashboard.md", `--user-header ([\w-]+)`)}.who(nil)
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequest("GET", "http://127.0.0.1:8080/", nil)
	if _, known := who(request); known {
		t.Error("a request without the header has a user")
	}
	request.Header.Set(documented(t, "operate/dashboard.md", `proxy_set_header +(\S+) \$remote_user`), "ann")
	if user, known := who(request); !known || user != (web.User{Name: "ann", Role: web.Operate}) {
		t.Errorf("got %+v, %t", user, known)
	}
}
