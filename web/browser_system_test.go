//go:build system || soak

package web

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// open opens the overview in a browser.
func (b *testBundle) open(options browser.Options) *browser.Page {
	b.t.Helper()
	b.config.Who = anyone
	dashboard, err := New(b.config)
	if err != nil {
		b.t.Fatal(err)
	}
	server := httptest.NewServer(dashboard)
	b.t.Cleanup(server.Close)
	page := browser.Start(b.t).NewPage(options)
	page.Open(server.URL)
	return page
}

// An operator clicks through an incident, in a real browser with a real relay and worker.
func TestIncidentInABrowser(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.work()
	page := b.open(browser.Options{})
	page.WaitFor("OK: everything is being delivered on time")

	b.down.Store(true)
	b.fire(3, order)
	page.WaitFor("3 deliveries to crm.notify failed for good")
	page.Click("Show the errors")
	page.WaitFor("Errors for crm.notify")
	page.Click("POST https://crm.example")
	page.WaitFor("Not delivered to crm.notify")

	page.Click("Errors")
	page.Click("Pause")
	confirm(page, "the CRM is down", "Pause")
	page.WaitFor("Similar errors are grouped")
	page.WaitFor("Up to date")
	page.WaitFor("crm.notify is paused") // even after the page has refreshed itself
	b.down.Store(false)
	page.Click("Resume")
	confirm(page, "the CRM is back", "Resume")
	page.WaitFor("crm.notify is resumed")
	page.Click("Waybill")
	page.WaitFor("1 problem")
	page.Click("Retry 3 failed")
	page.WaitFor("3 deliveries to crm.notify would be sent again")
	confirm(page, "the CRM is back", "Retry 3")
	page.WaitFor("OK: everything is being delivered on time")
	if failed := b.deliveries(store.Filter{Status: waybill.Failed}); len(failed) > 0 {
		t.Errorf("%d deliveries have failed after the incident", len(failed))
	}

	page.Click("Search deliveries")
	page.Type("status:succeeded r")
	poll.Until(t, "a completed search", func() bool {
		return page.Eval(`[...document.getElementById("words").options].some(offer => offer.value === "status:succeeded receiver:crm.notify")`) == true
	})
	for _, fault := range page.Faults() {
		t.Errorf("the browser complains: %s", fault)
	}
}

// The dashboard also works with a keyboard alone, and without JavaScript.
func TestKeyboardWithoutJavaScript(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.down.Store(true)
	b.work()
	b.fire(2, order)
	poll.Until(t, "failed deliveries", func() bool { return len(b.deliveries(store.Filter{Status: waybill.Failed})) == 2 })
	page := b.open(browser.Options{NoScript: true})
	moveTo := func(text string) {
		t.Helper()
		for range 50 {
			if focus, _ := page.Eval(`document.activeElement.innerText || document.activeElement.labels?.[0]?.innerText || ""`).(string); strings.HasPrefix(focus, text) {
				return
			}
			page.Press("Tab")
		}
		t.Fatalf("Tab does not lead to %q", text)
	}
	moveTo("Search deliveries")
	page.Type("status:failed")
	page.Press("Enter")
	page.WaitFor("Retry all matching")
	moveTo("Retry all matching")
	page.Press("Enter")
	page.WaitFor("Nothing has changed yet: 2 deliveries would be sent again")
	moveTo("Reason")
	page.Type("the CRM is back")
	page.Press("Enter")
	page.WaitFor("Deliveries · Waybill") // and not the form any more
	if did := b.records(); len(did) != 1 || did[0]["reason"] != "the CRM is back" {
		t.Errorf("recorded actions: %v", did)
	}
}

// confirm gives the reason for an action, and does it.
func confirm(page *browser.Page, reason, button string) {
	page.Click("Reason")
	page.Type(reason)
	page.Click(button)
}
