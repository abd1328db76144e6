//go:build system || soak

package web

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/waybill-go/waybill/internal/test/browser"
)

func TestSizingFollowsItsForm(t *testing.T) {
	t.Parallel()
	dashboard, err := New(Config{Store: setup(t).store, Who: Anyone})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(dashboard)
	defer server.Close()
	defer server.CloseClientConnections() // pages wait for changes
	tab := browser.Start(t).NewPage(browser.Options{})
	tab.Open(server.URL + "/sizing/crm?backlog=100000&run=0.3&workers=0&receiver_count=1")
	for _, width := range []int{400, 1280} {
		tab.Emulate(browser.Options{Width: width})
		gap := tab.Eval(`document.querySelector("#advice").getBoundingClientRect().top -
			Math.max(...[...document.querySelectorAll("#sliders *")].map(part => part.getBoundingClientRect().bottom))`)
		if gap.(float64) < 12 {
			t.Errorf("at %d px, the answer is %v px below the form", width, gap)
		}
	}
	enter := func(selector, value string) {
		tab.Eval(fmt.Sprintf(`{ const input = document.querySelector(%q); input.value = %q;
			input.dispatchEvent(new Event("input", {bubbles: true})) }`, selector, value))
	}
	enter("#within", "1h")
	enter("#rate_limit + input", "20") // the slider
	tab.WaitFor("That needs 28/s and 10 slots.")
	enter("#outage", "soon")
	tab.WaitFor("outage=soon")
	enter("#outage", "")
	tab.Click("Relays have no window")
	tab.WaitFor("seconds after the burst")
}
