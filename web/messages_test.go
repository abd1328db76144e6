package web

import (
	"net/url"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

func TestMessagesShowTheirRoutesAndAreFoundByID(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		reg := b.store.Info().Registry
		reg.Add(waybill.Receiver{Key: stored.RabbitMQOutbox, Event: stored.RabbitMQOutbox, Run: reg.Receiver("mail.receipt").Run})
		headers := map[string]string{"exchange": "shop", "key": "user.annika", "type": "Paid", "message_id": "order-77", "app_id": "s3cret"}
		b.fire(2, waybill.Event{Name: stored.RabbitMQOutbox, Payload: []byte("{}"), Headers: headers})
		b.fire(1, waybill.Event{Name: order.Name, Payload: []byte("{}"), Headers: headers})

		for _, page := range []string{"deliveries", "delivery/1", "event/1", "api/deliveries", "api/delivery/1", "api/deliveries?q=order-77"} {
			b.shows(b.get("paul", page), 200, "shop", "Paid", "user.annika", "order-77")
			b.shows(b.get("rita", page), 200, "shop", "Paid")
			b.lacks(b.get("rita", page), "annika", "order-77", "s3cret")
		}
		b.lacks(b.get("rita", "api/event/3"), "shop", "Paid")
		b.shows(b.get("rita", "deliveries?q=message_id:order-77"), 200, "All 2")
		for _, guess := range []string{"order-7", "s3cret", "order-%"} {
			b.shows(b.get("rita", "api/deliveries?q=message_id:"+url.QueryEscape(guess)), 404, "no matching event has the message id")
		}
		b.shows(b.post("oscar", "api/cancel", "reason=r&q=status:pending+message_id:order-77"), 200, `"count":2`)

		b.fireWith("order-77", "")
		b.shows(b.get("rita", "deliveries?q=order-77"), 200, "Dedupe key order-77", "Message id order-77")
		b.shows(b.get("rita", "api/deliveries?q=order-77"), 200, "mail.receipt")
	})
}
