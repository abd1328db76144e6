//go:build system || soak

package web

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// An operator goes from the overview through an outer batch to a failed import, and repairs it without JavaScript.
func TestRepairAnImportInABrowser(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.startImports()
	if _, err := b.store.DB().Exec(`UPDATE waybill_batch SET parent_id = 1 WHERE id = 2`); err != nil {
		t.Fatal(err)
	}
	b.work()
	await := func(n int, filter store.Filter) {
		poll.Until(t, fmt.Sprint(n, " ", filter.Status, " deliveries"), func() bool { return len(b.deliveries(filter)) == n })
	}
	await(6, store.Filter{Status: waybill.Failed})
	page := b.open(browser.Options{NoScript: true})
	page.WaitFor("batch 1 (contacts.csv) can't finish")
	page.Click("Show batch 1")
	page.WaitFor("Failures in nested batches")
	for _, look := range []browser.Options{{NoScript: true, Width: 400, Dark: true}, {NoScript: true}} {
		page.Emulate(look)
		page.Open(page.Eval("location.href").(string)) // without scripts, Chromium can keep some colours until it next paints
		page.WaitFor("Failures in nested batches")
		for _, barrier := range page.Barriers() {
			t.Errorf("%+v: %s", look, barrier)
		}
		if *screenshots != "" {
			save(t, filepath.Join(*screenshots, fmt.Sprint("batch-", look.Width, ".webp")), page)
		}
	}
	page.Click("3 failed in batch 2")
	page.WaitFor("Batch 2 · Waybill")
	b.down.Store(false)
	page.Click("Retry 2")
	page.WaitFor("so a retry leaves those out")
	page.Click("Include deliveries whose failure event has fired")
	page.Click("Update preview")
	page.WaitFor("in batch 2, 2 deliveries to contact.import would be sent again")
	page.WaitFor("row.rejected has already fired for 2 deliveries")
	confirm(page, "the geocoder is back", "Retry 2")
	page.WaitFor("Batch 2: leads.csv")
	page.WaitFor("1 failed delivery")
	await(2, store.Filter{Batch: 2, Status: waybill.Succeeded})
	await(4, store.Filter{Status: waybill.Failed})
}
