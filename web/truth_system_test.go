//go:build system || soak

package web

import (
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/identity"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// An operator does everyday jobs in a real browser, and each page says what is so, and leads on.
func TestEverydayJobsInABrowser(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		b := setupWith(t, func(_ *testBundle, reg *waybill.Registry) store.Store { return db.Open(reg) })
		st := b.config.Store
		if _, err := st.FireAll(t.Context(), order, order); err != nil {
			t.Fatal(err)
		}
		if _, _, err := st.Cancel(t.Context(), store.Filter{Receiver: "crm.notify"}); err != nil {
			t.Fatal(err)
		}
		db.Exec(`UPDATE #history SET outcome = 'failed', error = '503', ended_at = ended_at - ` +
			stores.Pick(db, map[string]string{"postgres": "interval '3 hours'", "mysql": "10800000000", "sqlite": "10800000000"}))
		page := b.open(browser.Options{})
		root := page.Eval("location.href").(string)
		search := func(text string) { page.Open(root + "deliveries?q=" + url.QueryEscape(text)) }

		page.WaitFor("2 deliveries to crm.notify failed for good")
		page.WaitFor("bridge " + identity.FlagsOf(t.Context(), st) + " retry --receiver crm.notify")
		page.Click("Show the errors")
		page.WaitFor("Retry 2 failed")
		page.Click("Last hour")
		page.WaitFor("There are failed deliveries from before this period")

		search("receiver:crm.notify")
		page.Click("Cancel all matching")
		page.WaitFor("choose their tab in the list first")
		search("receiver:crm.notify status:failed")
		page.Click("Cancel all matching")
		page.WaitFor("2 deliveries to crm.notify would be cancelled")

		search("receiver:mail.receipt")
		page.Click("Cancel all matching")
		page.Click("Maximum number")
		page.Type("two")
		page.Click("Update preview")
		page.WaitFor("Nothing has changed: limit=two")
		if got := page.Eval(`document.querySelector("input[name=limit]").value`); got != "two" {
			t.Errorf("the invalid field has %q", got)
		}
		page.Click("Back")
		page.Click("Cancel all matching")
		confirm(page, "sent by hand", "Cancel 2")
		page.WaitFor("2 deliveries to mail.receipt are cancelled")
		page.Click("Actions")
		page.WaitFor("sent by hand")
		page.Click("Undo")
		confirm(page, "a mistake", "Retry 2")
		page.WaitFor("2 deliveries are sent again")

		search("2")
		page.WaitFor("2 can mean several things")
		page.Click("Event")
		page.WaitFor("Attempts for mail.receipt")

		page.Open(root + "pause?receiver=mail.receipt&back=receiver")
		page.Click("Duration")
		page.Type("soon")
		confirm(page, "maintenance", "Pause")
		page.WaitFor("Nothing has changed: for=soon")
		page.Eval(`document.querySelector("input[name=for]").value = "1h"`)
		page.Click("Pause")
		page.WaitFor(", until ")

		page.Open(root + "?done=Call+this+number")
		if page.WaitFor("Signed in"); strings.Contains(page.Text(), "Call this number") {
			t.Error("a link can write a notice")
		}
	})
}
