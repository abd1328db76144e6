package secrets_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/test/mutate"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

func TestHideFindsEveryEncoding(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{
		"123456", "xoxb-17653672481-19874698323-pdFZKVeT", `p&s"<w>/o'r\d+ =%41~`, "pässwörd😀!", "line 1\nline 2", "not UTF-8 \xff",
	} {
		marshalled, err := json.Marshal(secret)
		if err != nil {
			t.Fatal(err)
		}
		forms := map[string]string{
			"plain":     secret,
			"query":     url.QueryEscape(secret),
			"segment":   url.PathEscape(secret),
			"path":      (&url.URL{Path: "/" + secret}).EscapedPath(),
			"lower":     strings.ToLower(url.QueryEscape(secret)),
			"twice":     url.QueryEscape(url.QueryEscape(secret)),
			"JSON":      string(marshalled),
			"PHP":       strings.ReplaceAll(string(marshalled), "/", `\/`),
			"HTML":      html.EscapeString(secret),
			"base64":    base64.StdEncoding.EncodeToString([]byte(secret)),
			"user":      base64.StdEncoding.EncodeToString([]byte("u:" + secret)),
			"user name": base64.RawURLEncoding.EncodeToString([]byte("me:" + secret + ":")),
			"in a URL":  url.QueryEscape(base64.StdEncoding.EncodeToString([]byte("ann:" + secret + "!"))),
		}
		if !utf8.ValidString(secret) { // these forms lose the byte
			delete(forms, "JSON")
			delete(forms, "PHP")
		}
		hide := secrets.New("other secret", secret, "")
		for name, form := range forms {
			got := hide.Hide("bad: " + form + " (401)")
			rest := strings.NewReplacer("[hidden]", "", "n", "", "%0A", "", "%0a", "", "%250A", "", "\n", "", `"`, "", "/", "").Replace(got)
			if rest != "bad:  (401)" {
				t.Errorf("%s of %q: %s", name, secret, got)
			}
		}
	}
}

func TestHideFindsJSONInASCII(t *testing.T) {
	t.Parallel()
	if got := secrets.New("pässwörd😀").Hide(`{"bad":"p\u00e4ssw\u00F6rd\ud83d\ude00"}`); got != `{"bad":"[hidden]"}` {
		t.Errorf("the text is %s", got)
	}
}

func TestHideKeepsOrdinaryText(t *testing.T) {
	t.Parallel()
	const text = "POST https://crm.example: 404 Not Found: no customer 8080"
	for _, values := range [][]string{nil, {""}, {"404", "8080", "Not"}, {" crm \n 404\n"}, {"another secret"}} {
		hide := secrets.New(values...)
		if got := hide.Hide(text); got != text {
			t.Errorf("with secrets %q the text is %q", values, got)
		}
	}
}

func TestLineBreakAtTheEndOfAValue(t *testing.T) {
	t.Parallel()
	if got := secrets.New("s3cret-token\r\n").Hide("token s3cret-token expired"); got != "token [hidden] expired" {
		t.Errorf("the text is %q", got)
	}
}

func TestLongestIsEnoughForEveryEncoding(t *testing.T) {
	t.Parallel()
	const secret = "&&&&&&"
	if longest := secrets.New(secret).Longest(); longest < len(`\u0026`)*len(secret) {
		t.Errorf("Longest = %d", longest)
	}
	if longest := secrets.New("short").Longest(); longest != 0 {
		t.Errorf("without secrets: Longest = %d", longest)
	}
}

func FuzzHide(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{"%4|1", `\u00|&#39;`, `\ud83d\udce6&#x|26;&amp;%25\n`}, func(t *testing.T, text string) {
		before, after, _ := strings.Cut(text, "|")
		const secret = `1&%41\u0026+é`
		if got := secrets.New(secret).Hide(before + secret + after); strings.Contains(got, secret) {
			t.Errorf("the text is %q", got)
		}
	})
}

// An error can quote a whole answer, so the time must not depend on the kind of text.
func BenchmarkHide(b *testing.B) {
	values := make([]string, 10)
	for i := range values {
		values[i] = fmt.Sprintf("%d-secret-%032d", i, i)
	}
	hide := secrets.New(values...)
	text := strings.Repeat("Zm9vYmFy", 500)
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		hide.Hide(text)
	}
}
