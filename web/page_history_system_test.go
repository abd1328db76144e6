//go:build system || soak

package web

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/store"
)

// heldFigures doesn't return the figures of charts until it is released.
type heldFigures struct {
	store.Store
	released chan struct{}
}

func (h *heldFigures) Tables() sqldb.Tables { return heldTables{h.Store.Tables(), h.released} }

type heldTables struct {
	sqldb.Tables
	released chan struct{}
}

func (t heldTables) Searching() sqldb.Tables { return heldTables{t.Tables.Searching(), t.released} }

func (t heldTables) Read(ctx context.Context, statements ...sqldb.Statement) error {
	if strings.Contains(statements[0].Text, "FROM waybill_tally") {
		select {
		case <-t.released:
		case <-ctx.Done():
		}
	}
	return t.Tables.Read(ctx, statements...)
}

func TestASlowChartAppearsByItself(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := &heldFigures{Store: b.store, released: make(chan struct{})}
	b.config.Store = st
	page := b.open(browser.Options{})
	page.WaitFor("The chart is still loading.")
	page.WaitFor("Up to date")
	if page.Eval(`document.getElementById("chart").innerText.includes("Reload")`) != false {
		t.Error("the chart asks for a reload although JavaScript works")
	}
	close(st.released)
	page.WaitFor("No data yet")
}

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
