//go:build system || soak

package web

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/browser"
)

func TestSelectAllOnAPhone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.fire(3, order)
	page := b.open(browser.Options{Width: 400})
	page.Open(page.Eval("location.origin").(string) + "/deliveries?q=receiver:crm.notify")
	page.WaitFor("Cancel all matching")
	page.Click("Select all")
	page.WaitFor("Cancel selected")
	page.Click("Select all")
	page.WaitFor("Cancel all matching")
	page.Click("Select all")
	page.Click("Select delivery")
	if page.Eval(`document.querySelector("[data-select-all]").indeterminate`) != true {
		t.Error("the checkbox doesn't show that only some rows are selected")
	}
	page.Click("Cancel selected")
	page.WaitFor("2 deliveries to crm.notify would be cancelled")
	page.Click("Back")
	page.WaitFor("Cancel all matching") // the same search

	page.Open(page.Eval("location.origin").(string) + "/sizing")
	const inOneRow = `new Set([...document.querySelectorAll("header nav a")].map(tab => tab.offsetTop)).size === 1`
	const inSight = `document.querySelector("header [aria-current]").getBoundingClientRect().right <= innerWidth`
	if page.Eval(inOneRow) != true || page.Eval(inSight) != true {
		t.Error("the tabs need more than one row, or the current one is out of sight")
	}
	for _, fault := range page.Faults() {
		t.Errorf("the browser complains: %s", fault)
	}
}
