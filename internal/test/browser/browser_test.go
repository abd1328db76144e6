//go:build system || soak

package browser_test

import (
	"net/url"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill/internal/test/browser"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestBarriersAndFaults(t *testing.T) {
	t.Parallel()
	page := browser.Start(t).NewPage(browser.Options{})
	page.Open("data:text/html," + url.PathEscape(`<!doctype html><title>Test</title><main><h1>Test</h1><p style="color:#999">grey</p><p style="width:900px">wide</p><button></button><h3>Deep</h3></main>
<script>throw new Error("script failed")</script>`))
	page.Emulate(browser.Options{Width: 390})
	got := strings.Join(page.Barriers(), "\n")
	for _, want := range []string{"contrast of 2.8", "no name: <button>", "0 elements header", "no language", "a level of headings is left out", "and the window 390 px"} {
		if !strings.Contains(got, want) {
			t.Errorf("the barriers do not include %q:\n%s", want, got)
		}
	}
	if faults := page.Faults(); len(faults) != 1 || !strings.Contains(faults[0], "script failed") {
		t.Errorf("faults %v, want the one of the script", faults)
	}
}
