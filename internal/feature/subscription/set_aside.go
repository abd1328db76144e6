package subscription

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/waybill-go/waybill"
)

// A receiver without a subscription also gets a placeholder if its key or targets function fails for a failure event.
// Package failure decides that, and from then on the placeholder is planned like any other.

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
