//go:build system || soak

package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// replace gives a path a new file, as editors and Kubernetes do.
func replace(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func TestDashboardUsesTheCurrentUsers(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	hash, _ := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	users := b.file("users", "ann:read:"+string(hash))
	stderr, _ := b.start("ui", "--listen", "127.0.0.1:0", "--users", users)
	address := regexp.MustCompile(`http://\S+`)
	poll.Until(t, "the address", func() bool { return address.MatchString(stderr.String()) })
	onlyAdmits := func(want string) {
		t.Helper()
		for _, name := range []string{"ann", "bob"} {
			request, _ := http.NewRequest("GET", address.FindString(stderr.String())+"/api/deliveries", nil)
			request.SetBasicAuth(name, "sesame")
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if (response.StatusCode == http.StatusOK) != (name == want) {
				t.Errorf("%s gets %s, while the user is %s", name, response.Status, want)
			}
		}
	}
	onlyAdmits("ann")
	replace(t, users, []byte("bob:read:"+string(hash)))
	onlyAdmits("bob")
	replace(t, users, []byte("carl:read\nann:read:"+string(hash)))
	onlyAdmits("ann")
	replace(t, users, []byte("ann:read:"+string(hash)+"\nbob:read:"+string(hash)+"\nann:raed:"+string(hash)))
	onlyAdmits("bob")
	replace(t, users, nil)
	onlyAdmits("nobody")
	replace(t, users, []byte("ann:read:"+string(hash)))
	onlyAdmits("ann")
	if err := os.Remove(users); err != nil {
		t.Fatal(err)
	}
	onlyAdmits("nobody")
	if n := strings.Count(stderr.String(), "users:1"); n != 1 {
		t.Errorf("%d warnings of the wrong file, want 1: %s", n, stderr)
	}
}

func TestDashboardGetsItsLabelAndTraceURL(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	stderr, _ := b.start("ui", "--listen", "127.0.0.1:0", "--label", "production")
	address := regexp.MustCompile(`http://\S+`)
	poll.Until(t, "the address", func() bool { return address.MatchString(stderr.String()) })
	request, _ := http.NewRequest("GET", address.FindString(stderr.String())+"/api/", nil)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), `"label":"production"`) {
		t.Errorf("the overview doesn't have the label: %s", body)
	}
	b.fails(2, []string{"doesn't contain {trace_id}"}, "ui", "--listen", "127.0.0.1:0", "--trace-url", "https://traces.example")
}

func TestDashboardWithoutUsersNeedsItsLink(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	address := regexp.MustCompile(`(http://[^/\s]+)(\S*)`)
	start := func() (host, secret string) {
		stderr, _ := b.start("ui", "--listen", "127.0.0.1:0")
		poll.Until(t, "the address", func() bool { return address.MatchString(stderr.String()) })
		found := address.FindStringSubmatch(stderr.String())
		return found[1], found[2]
	}
	host, secret := start()
	_, otherSecret := start()
	for path, want := range map[string]int{
		secret: http.StatusOK, secret + "/api/deliveries": http.StatusOK, secret + "/static/style.css": http.StatusOK,
		"/": http.StatusForbidden, "/api/deliveries": http.StatusForbidden, secret + "x/": http.StatusForbidden,
		otherSecret + "/api/deliveries": http.StatusForbidden,
	} {
		request, _ := http.NewRequest("GET", host+path, nil)
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want || len(secret) < 20 {
			t.Errorf("%q gets %s, want %d", path, response.Status, want)
		}
	}
}

// dashboardAddress waits for the link that a command prints, and returns it without the scheme.
func dashboardAddress(t *testing.T, stderr fmt.Stringer) string {
	t.Helper()
	link := regexp.MustCompile(`the dashboard is at http://(\S+)\n`)
	poll.Until(t, "the link", func() bool { return link.MatchString(stderr.String()) })
	return link.FindStringSubmatch(stderr.String())[1]
}
