package waybill_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

func TestPatterns(t *testing.T) {
	t.Parallel()
	events := strings.Fields("order order.placed order.item.added orders.placed waybill.action waybill.amqp")
	for pattern, want := range map[string]string{
		"order":        "order",
		"order.*":      "order.placed order.item.added",
		"order.**":     "order.placed order.item.added",
		"*.placed":     "order.placed orders.placed",
		"*.item.*":     "order.item.added",
		"order*order":  "",
		"Order.*":      "",
		"*":            "order order.placed order.item.added orders.placed",
		"*.action":     "",
		"waybill.*":    "waybill.action",
		"waybill.amqp": "waybill.amqp",
	} {
		var got []string
		for _, name := range events {
			if (&waybill.Receiver{Event: pattern}).Accepts(&waybill.Event{Name: name}) == nil {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s receives %v, want %s", pattern, got, want)
		}
	}
}
