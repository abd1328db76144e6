package read

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/words"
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

// RetryWarning says which failure events have already fired for the deliveries that a retry with this filter would send.
// It is empty if there are none.
func RetryWarning(ctx context.Context, st store.Store, filter store.Filter) (string, error) {
	filter.Status, filter.Retriable = cmp.Or(filter.Status, waybill.Failed), true
	if !mayHaveFired(filter.Status) {
		return "", nil
	}
	if filter.Status == waybill.Failed && filter.IDs == nil { // this is far quicker than listing the deliveries
		if fired, err := failure.FiredByReceiver(ctx, st); len(fired) == 0 {
			return "", err
		}
	}
	ids, err := DeliveryIDs(ctx, st, filter, func(store.Delivery) bool { return true })
	if err != nil {
		return "", err
	}
	if filter.Limit > 0 {
		ids = ids[:min(len(ids), filter.Limit)]
	}
	fired, err := failure.Fired(ctx, st, ids)
	return phrase.AlreadyFired(words.Count(len(fired), "delivery", "deliveries"), slices.Collect(maps.Values(fired))...), err
}
