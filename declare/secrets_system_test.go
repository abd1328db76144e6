//go:build system || soak

package declare_test

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/store/sqlite"
)

// quoting serves destinations that quote the request in different ways.
func quoting(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	headers, err := json.Marshal(r.Header)
	if err != nil {
		panic(err)
	}
	answers := map[string]struct {
		status int
		body   string
	}{
		"uri":     {http.StatusNotFound, r.RequestURI},
		"path":    {http.StatusInternalServerError, "Cannot POST " + html.EscapeString(r.URL.Path)},
		"query":   {http.StatusForbidden, fmt.Sprintf("%q", r.URL.Query())},
		"user":    {http.StatusUnauthorized, password + " " + secretVariables["WAYBILL_DECLARE_SIGN"][6:] + " " + r.Header.Get("Authorization")},
		"headers": {http.StatusGone, string(headers)},
		"key":     {http.StatusServiceUnavailable, r.Header.Get("X-Key")},
		"moved":   {http.StatusFound, r.RequestURI},
		"success": {http.StatusOK, r.RequestURI},
	}
	answer, ok := answers[strings.Split(r.URL.Path, "/")[1]]
	if !ok { // no HTTP
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		fmt.Fprintf(conn, "BAD %s %s\r\n\r\n", r.RequestURI, headers)
		conn.Close()
		return
	}
	w.Header().Set("Retry-After", "600")
	w.Header().Set("Location", "http://ann:"+r.Header.Get("X-Key")+"@new.example"+r.RequestURI)
	w.WriteHeader(answer.status)
	io.WriteString(w, answer.body)
}

// TestNoSecretComesOut runs receivers that fail in every way. Then it searches the log, and the
// database with its last errors, answers, history and reasons of pauses.
func TestNoSecretComesOut(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(quoting))
	defer server.Close()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()

	file := "receivers:\n"
	for _, key := range []string{"uri", "path", "query", "user", "headers", "key", "moved", "success", "nohttp", "refused"} {
		at := server.Listener.Addr().String()
		if key == "refused" {
			at = closed.Addr().String()
		}
		file += `
- key: ` + key + `
  event: order.placed
  http:
    url: http://ann:${WAYBILL_DECLARE_PASSWORD}@` + at + "/" + key + `/${WAYBILL_DECLARE_PATH}?key=${WAYBILL_DECLARE_QUERY}
    headers: {X-Key: 'Token ${WAYBILL_DECLARE_HEADER}'}
    sign: ${WAYBILL_DECLARE_SIGN}
`
	}
	for key, status := range map[string]string{"command": "1", "busy": "75", "done": "0"} {
		file += `
- key: ` + key + `
  event: order.placed
  exec:
    command: [sh, -c, 'echo "$TOKEN"; env; echo "$TOKEN" | base64 >&2; echo "bad ${TOKEN#a }" >&2; exit ` + status + `']
    env: {TOKEN: 'a ${WAYBILL_DECLARE_ENV}'}
`
	}
	reg, err := load(t, file)
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	path := filepath.Join(dir, "waybill.db")
	fire(t, path, reg)
	log := runUntil(t, path, reg, "all outcomes and two pauses", func(st *sqlite.Store, log *logtest.Log) bool {
		for _, receiver := range reg.Receivers("") {
			if len(log.Lines("receiver="+receiver.Key+" ", "attempt")) == 0 {
				return false
			}
		}
		pauses, err := st.Pauses(t.Context())
		return err == nil && len(pauses) == 2
	})
	wantNoSecret(t, "the log", strings.Join(log.Lines(), ""))
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("files of the database: %v, %v", files, err)
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		wantNoSecret(t, "the database", string(data))
	}
}

func TestSigningListNeedsOnlyOneOfItsVariables(t *testing.T) {
	t.Parallel()
	signatures := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		signatures <- r.Header.Get("Webhook-Signature")
	}))
	defer server.Close()
	for _, list := range []string{
		"['${WAYBILL_DECLARE_SIGN}', '${WAYBILL_DECLARE_NONE}']", "['${WAYBILL_DECLARE_NONE}', '${WAYBILL_DECLARE_SIGN}']",
	} {
		reg, err := load(t, "receivers:\n- key: a\n  event: x\n  http: {url: '"+server.URL+"', sign: "+list+"}\n")
		if err == nil {
			err = run(t, reg, "a")
		}
		if err != nil {
			t.Fatalf("%s: %v", list, err)
		}
		if got := <-signatures; strings.Count(got, "v1,") != 1 {
			t.Errorf("%s: got the signatures %q, want one", list, got)
		}
	}
}
