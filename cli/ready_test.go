package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// documented returns the first group of a pattern in a page.
func documented(t *testing.T, page, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../docs/" + page)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s lacks %s: %v", page, pattern, err)
	}
	return string(found[1])
}

func (b *testBundle) awaitSuccess() {
	b.t.Helper()
	poll.Until(b.t, "a delivery succeeds", func() bool { return strings.Contains(b.succeeds("list", "--status", "succeeded").out, "crm") })
}
