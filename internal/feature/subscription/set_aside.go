package subscription

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// A receiver without a subscription also gets a placeholder if its key or targets function fails for a failure event.
// Package failure decides that, and from then on the placeholder is planned like any other.

// takeSetAside returns the placeholders that a plan asks for, and the plan without them.
func takeSetAside(reg *waybill.Registry, plan *waybill.Plan) (placeholders []Placeholder, rest *waybill.Plan) {
	rest = plan
	for _, d := range plan.Deliveries {
		if receiver, ok := stored.Subscriber(d.Receiver); ok && reg.Receiver(receiver) != nil {
			d.MaxAttempts = placeholderAttempts
			placeholders = append(placeholders, Placeholder{d, reg.Receiver(receiver).Lane, stored.OwnKey})
			_, rest = takeDeliveries(rest, d.Receiver)
		}
	}
	return placeholders, rest
}

// withFailedDelivery lets a targets function get the delivery behind a failure event from waybill.DeliveryFrom, as it
// can while that event is being fired.
func withFailedDelivery(ctx context.Context, event *waybill.Event) context.Context {
	var f waybill.Failure
	if event.CausationID == 0 || !bytes.Contains(event.Payload, []byte(`"delivery_id"`)) ||
		json.Unmarshal(event.Payload, &f) != nil || f.EventID != event.CausationID {
		return ctx
	}
	failed := &waybill.Delivery{ID: f.DeliveryID, Receiver: f.Receiver, Target: f.Target, Attempt: f.Attempts, Event: f.Event()}
	return failed.Context(ctx, nil)
}
