//go:build system || soak

package web

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func TestScheduledDeliveryInABrowser(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.store.Info().Registry.Add(waybill.Receiver{
		Key: "remind", Event: "signed.up", Options: waybill.Options{Delay: 7 * 24 * time.Hour},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	b.work()
	b.fire(1, waybill.Event{Name: "signed.up", Payload: []byte("{}")})
	page := b.open(browser.Options{})
	home := page.Eval("location.href").(string)
	page.Open(home + "event/1")
	page.Click("Cancel deliveries")
	confirm(page, "a mistake", "Cancel 1")
	page.WaitFor("OK: everything")

	page.Open(home + "event/1")
	page.Click("Replay")
	page.Click("Also send finished")
	page.Click("Update preview")
	page.WaitFor("1 finished one would be sent again")
	confirm(page, "no mistake", "Replay 1")
	page.WaitFor("OK: everything")

	page.Open(home + "delivery/1")
	page.Click("Run early")
	confirm(page, "the customer asked", "Retry 1")
	poll.Until(t, "the early run", func() bool { return len(b.deliveries(store.Filter{Status: waybill.Succeeded})) == 1 })
	for _, fault := range page.Faults() {
		t.Errorf("the browser complains: %s", fault)
	}
}
