package wire

import (
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// Keywords become a URL, and a quoted value arrives unchanged.
func FuzzKeywords(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{`host=db port = 5432 password='a \' b' user=a\ b`, "Host=db;Port=1"}, func(t *testing.T, text string) {
		if converted, ok := keywordURL(text); ok {
			if _, err := url.Parse(converted); err != nil {
				t.Error(err)
			}
		}
		converted, _ := keywordURL("host=db password='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "' user=a")
		if rest, password := CutOption(converted, "password"); password != text || rest != "postgres:///?host=db&user=a" {
			t.Errorf("the URL is %q with the password %q", rest, password)
		}
	})
}
