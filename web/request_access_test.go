package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/waybill-go/waybill/internal/test/poll"
)

func hashOf(t *testing.T, password string) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	return string(hash)
}

func usersFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFromFile(t *testing.T) {
	t.Parallel()
	hash := hashOf(t, "open sesame")
	who, err := FromFile(usersFile(t, "\uFEFF# op\xe9rateurs\r\n\nann:operate:"+hash+"\n bob:read+payloads:"+strings.Replace(hash, "$2a$", "$2y$", 1)+" \n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, password string
		want           User
		known          bool
	}{
		{"ann", "open sesame", User{"ann", Operate, false}, true},
		{"bob", "open sesame", User{"bob", Read, true}, true},
		{"ann", "Open sesame", User{}, false},
		{"ann", "", User{}, false},
		{"ann", hash, User{}, false},
		{"eve", "open sesame", User{}, false},
		{"", "", User{}, false},
	} {
		for range 2 { // the second time the password is known
			r := httptest.NewRequest("GET", "/", nil)
			r.SetBasicAuth(c.name, c.password)
			if got, known := who(r); known != c.known || got != c.want {
				t.Errorf("%s with the password %q is %v, %t; want %v, %t", c.name, c.password, got, known, c.want, c.known)
			}
		}
	}
	if _, known := who(httptest.NewRequest("GET", "/", nil)); known {
		t.Error("a request without a password is accepted")
	}
}

func TestFromFileReadsLinesAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	hash := hashOf(t, "open sesame")
	for _, line := range []string{
		"ann :read+payloads:HASH", "ann : read + payloads : HASH", "ann\u00a0:Read+Payloads:\tHASH", "\u200Bann:read+payloads:HASH",
		"'ann:read+payloads:HASH' ", `"ann":"read+payloads":"HASH"`, "ann:read+payloads:HASH # until May", "ann:read+payloads:HASH:Ann",
	} {
		who, err := FromFile(usersFile(t, strings.Replace(line, "HASH", hash, 1)))
		if err != nil {
			t.Errorf("%q: %v", line, err)
			continue
		}
		r := httptest.NewRequest("GET", "/", nil)
		r.SetBasicAuth("ann", "open sesame")
		if got, known := who(r); !known || got != (User{"ann", Read, true}) {
			t.Errorf("%q: ann is %v, %t", line, got, known)
		}
	}
}

func TestGuessesDoNotDelayOtherUsers(t *testing.T) {
	t.Parallel()
	slow, err := bcrypt.GenerateFromPassword([]byte("secret"), 7)
	if err != nil {
		t.Fatal(err)
	}
	who, err := FromFile(usersFile(t, "ann:read:"+string(slow)+"\nbob:read:"+hashOf(t, "secret")))
	if err != nil {
		t.Fatal(err)
	}
	login := func(ctx context.Context, name, password string) bool {
		r := httptest.NewRequest("GET", "/", nil).WithContext(ctx)
		r.SetBasicAuth(name, password)
		_, known := who(r)
		return known
	}
	ctx, stop := context.WithCancel(t.Context())
	var guesses sync.WaitGroup
	var refused atomic.Int64
	for range 100 {
		guesses.Go(func() {
			login(ctx, "ann", "guess")
			refused.Add(1)
		})
	}
	poll.Until(t, "the first guess", func() bool { return refused.Load() > 0 })
	before := refused.Load()
	if !login(t.Context(), "bob", "secret") {
		t.Error("bob cannot log in")
	}
	if n := refused.Load() - before; n > 5 {
		t.Errorf("bob had to wait for %d guesses of ann's password", n)
	}
	stop()
	guesses.Wait()
}

func TestFromFileNamesTheWrongLine(t *testing.T) {
	t.Parallel()
	hash := hashOf(t, "secret")
	for text, want := range map[string]string{
		"":                                               "has no users",
		"# no users":                                     "has no users",
		"ann:read:" + hash + "\r# bob\r":                 "users:1: the line ends with only a carriage return",
		"ann:operate":                                    "users:1: write name:role:hash",
		":read:" + hash:                                  "users:1: write name:role:hash",
		"ann:read:" + hash + "\nbob:" + hash:             "users:2: write name:role:hash",
		"ann:root:" + hash:                               "users:1: the second field is not a role",
		"ann:" + hash + ":read":                          "users:1: the second field is not a role",
		"ann:secret-password:read":                       "users:1: the second field is not a role",
		hash + ":read:ann":                               "users:1: the third field is not",
		"ann:read:secret-password":                       "users:1: the third field is not",
		"ann:read:" + hash[:59]:                          "users:1: the third field is not",
		"ann:read:" + hash[:30] + " " + hash[30:]:        "users:1: the third field is not",
		"ann:read:" + hash[:30] + "x" + hash[30:]:        "users:1: the third field is not",
		"ann:read:" + hash + " bob:read:" + hash:         "users:1: the line has two hashes",
		"j\xf6rg:read:" + hash:                           "users:1: the name is not UTF-8",
		" :read:" + hash:                                 "users:1: write name:role:hash",
		"ann:read:" + hash + "\nann :administer:" + hash: "users:2: an earlier line has the same name",
	} {
		_, err := FromFile(usersFile(t, text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		} else if strings.Contains(err.Error(), hash[7:20]) || strings.Contains(err.Error(), "secret-password") {
			t.Errorf("the error has a hash: %v", err)
		}
	}
	if _, err := FromFile(filepath.Join(t.TempDir(), "missing")); err == nil {
		t.Error("a missing file is accepted")
	}
}

// anyone is Config.Who without a login.
func anyone(*http.Request) (User, bool) {
	return User{Name: "local user", Role: Administer, Payloads: true}, true
}

func TestFromHeaderNeedsTheHeader(t *testing.T) {
	t.Parallel()
	if _, known := FromHeader("X-User", Operate, false)(httptest.NewRequest("GET", "/", nil)); known {
		t.Error("a request without the header is accepted")
	}
}

func TestAWrongLineOnlyLocksOutItsUser(t *testing.T) {
	t.Parallel()
	hash := hashOf(t, "secret")
	for _, line := range []string{"ann:raed:" + hash, "ann\x00:read:" + hash, "ann:read:" + hash + "\r# old"} {
		who, err := FromFile(usersFile(t, line+"\nbob:read:"+hash+"\ncarl"))
		if who == nil || err == nil || !strings.Contains(err.Error(), "users:1: ") || !strings.Contains(err.Error(), "users:3: ") {
			t.Fatalf("%q: %v", line, err)
		}
		for _, name := range []string{"ann", "bob"} {
			request := httptest.NewRequest("GET", "/", nil)
			request.SetBasicAuth(name, "secret")
			if _, known := who(request); known != (name == "bob") {
				t.Errorf("%q: %s can log in: %t", line, name, known)
			}
		}
	}
}
