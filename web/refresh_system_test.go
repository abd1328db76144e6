//go:build system || soak

package web

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/browser"
)

func TestARefreshKeepsWhatTheUserDoes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.fire(20, order)
	page := b.open(browser.Options{})
	home := page.Eval("location.href").(string)
	check := func(what, expression string) {
		t.Helper()
		if page.Eval(expression) != true {
			t.Errorf("a refresh has changed %s", what)
		}
	}

	page.Open(home + "deliveries")
	page.WaitFor("Up to date")
	page.Eval(`window.link = document.querySelector("#delivery-20 a"); link.focus(); link.scrollIntoView();
		window.before = link.getBoundingClientRect().top`)
	b.fire(1, order)
	page.WaitFor("All 42")
	check("the focus", `document.activeElement === link && link.textContent === "20"`)
	check("the scroll position", `scrollY > 0 && Math.abs(link.getBoundingClientRect().top - before) < 2`)

	page.Click("Select delivery 1")
	b.fire(30, order) // the marked row would leave the page
	page.WaitFor("Updates paused while you select")
	check("the marks", `document.querySelectorAll("main :checked").length === 1`)

	page.Open(home + "deliveries")
	page.WaitFor("Up to date")
	page.Eval(`getSelection().selectAllChildren(document.querySelector("tbody tr")); window.before = String(getSelection())`)
	b.fire(1, order)
	page.WaitFor("Updates paused while you select")
	check("the selected text", `before !== "" && String(getSelection()) === before`)

	check("open details", `{
		const [shown, next] = ["old", "new"].map((text) =>
			new DOMParser().parseFromString("<details><summary>why</summary>" + text + "</details>", "text/html").body);
		shown.firstChild.open = true;
		patchChildren(shown, next);
		shown.firstChild.open && shown.textContent === "whynew"
	}`)
	for _, fault := range page.Faults() {
		t.Errorf("the browser complains: %s", fault)
	}
}
