package failure

import (
	"cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Describe returns a failed delivery as its failure event would have it. The event is nil if it has been pruned.
func Describe(reg *waybill.Registry, d store.Delivery, event *waybill.Event) waybill.Failure {
	failed := &waybill.Delivery{
		ID: d.ID, Receiver: d.Receiver, Target: d.Target, Attempt: d.Attempts, Event: cmp.Or(event, &waybill.Event{ID: d.EventID}),
	}
	return describe(cmp.Or(reg.Receiver(d.Receiver), &waybill.Receiver{Key: d.Receiver}), failed, d.LastError)
}
