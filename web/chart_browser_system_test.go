//go:build system || soak

package web

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/store"
)

func TestChartShowsItsValues(t *testing.T) {
	t.Parallel()
	b := setup(t)
	begin := time.Now().Truncate(time.Hour)
	for minute, succeeded := range []int64{17, 29, 0} {
		b.store.SetClockOffset(time.Until(begin.Add(time.Duration(minute) * time.Minute)))
		if err := b.store.AddTally(t.Context(), []store.Tally{{Receiver: "crm.notify", Succeeded: succeeded}}); err != nil {
			t.Fatal(err)
		}
	}
	page := b.open(browser.Options{Width: 400, Height: 800})
	page.WaitFor("Up to date")
	send := func(event string) {
		page.Eval(`document.querySelector("[data-chart]").dispatchEvent(` + event + `)`)
	}
	touch := func(x int) {
		send(fmt.Sprintf(`new PointerEvent("pointerdown", {bubbles: true, pointerType: "touch", clientX: %d})`, x))
	}
	press := func(key string) { send(fmt.Sprintf(`new KeyboardEvent("keydown", {bubbles: true, key: %q})`, key)) }

	touch(390)
	page.WaitFor("29/min")
	press("ArrowLeft")
	page.WaitFor("17/min")
	press("ArrowLeft")
	page.WaitFor("unknown")
	press("End")
	page.WaitFor("29/min")
	for _, barrier := range page.Barriers() {
		t.Error(barrier)
	}

	b.fire(1, order)
	page.WaitFor("1 waiting")
	page.WaitFor("29/min") // also after the page has refreshed itself
}
