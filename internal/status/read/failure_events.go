package read

import (
	"cmp"
	"context"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/store"
)

// mayHaveFired includes cancelled deliveries, because dismissing a failed delivery cancels it.
func mayHaveFired(status waybill.Status) bool {
	return status == waybill.Failed || status == waybill.Cancelled
}

// ShowFailureEvents sets the FailureEvent of failed and cancelled deliveries.
func ShowFailureEvents(ctx context.Context, st store.Store, deliveries []store.Delivery) error {
	var ids []int64
	for _, d := range deliveries {
		if mayHaveFired(d.Status) {
			ids = append(ids, d.ID)
		}
	}
	fired, err := failure.Fired(ctx, st, ids)
	for i, d := range deliveries {
		deliveries[i].FailureEvent = fired[d.ID]
	}
	return err
}

// IsHandled reports whether a receiver has got the failure event of a delivery from ShowFailureEvents, and so may have made
// up for the failure.
func IsHandled(d store.Delivery) bool { return d.FailureEvent != "" && !isUnreceived(d) }

func isUnreceived(d store.Delivery) bool { return strings.Contains(d.LastError, stored.Unreceived) }

// Handled returns the failure events of the handled deliveries that a retry with this filter selects, by delivery.
func Handled(ctx context.Context, st store.Store, filter store.Filter) (map[int64]string, error) {
	filter.Status, filter.Retriable = cmp.Or(filter.Status, waybill.Failed), true
	if !mayHaveFired(filter.Status) {
		return nil, nil
	}
	if filter.Status == waybill.Failed && filter.IDs == nil { // this is far quicker than listing the deliveries
		if fired, err := failure.FiredByReceiver(ctx, st); len(fired) == 0 {
			return nil, err
		}
	}
	ids, err := DeliveryIDs(ctx, st, filter, func(d store.Delivery) bool { return !isUnreceived(d) })
	if err != nil {
		return nil, err
	}
	return failure.Fired(ctx, st, ids)
}
