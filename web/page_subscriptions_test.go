package web

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestSubscriptionsAreListed(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.shows(b.get("rita", "subscriptions"), 200, "No subscriptions yet")
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "audit", Event: "order.*", Options: waybill.Options{Subscribe: true},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
		end := b.work()
		time.Sleep(15 * time.Second)
		b.link(b.get("rita", "receivers"), "subscriptions")
		b.shows(b.get("rita", "subscriptions"), 200, "audit order.* running 0 –")
		b.shows(b.get("rita", "api/subscriptions"), 200, `"receiver":"audit","events":["order.*"]`)
		end()
		time.Sleep(5 * time.Minute)
		b.shows(b.get("rita", "subscriptions"), 200, "audit order.* not running")
	})
}
