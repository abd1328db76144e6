package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Retry sends deliveries again, the oldest first, and returns how many. Without a status in
// the filter it takes the failed ones, which get all their attempts again. With status
// pending it ends backoffs. Without a limit it takes all that match now.
//
// A due time that is still ahead stays. With action.Early such deliveries are due now, also pending ones.
//
// It returns the number also beside an error.
func Retry(ctx context.Context, st store.Store, filter store.Filter, action Action) (retried int, err error) {
	if err := checkFilter(filter); err != nil {
		return 0, fmt.Errorf("retry: %w", err)
	}
	filter.Retriable = true
	filter.Early = filter.Early || action.Early
	retry := change{
		Action: action, name: "retry", filter: filter, statuses: []waybill.Status{cmp.Or(filter.Status, waybill.Failed)},
	}
	switch {
	case filter.Status == waybill.Queued:
		return 0, errors.New("retry: queued deliveries cannot be retried: " +
			"each runs when a worker is free, and a relay sends it again if the queue has lost its message")
	case filter.Status == waybill.Running:
		return 0, errors.New("retry: running deliveries cannot be retried: wait for their outcome")
	case filter.Status == "" && (action.Waiting || filter.Early):
		retry.statuses = append(retry.statuses, waybill.Pending)
	}
	now, err := st.Now(ctx)
	if err != nil {
		return 0, fmt.Errorf("retry: %w", err)
	}
	retry.keep = func(d store.Delivery) bool {
		switch {
		case d.Status.Settled():
			return true
		case d.DueAt.After(now):
			return filter.Early
		}
		return d.AvailableAt.After(now) && (action.Waiting || filter.Status == waybill.Pending)
	}
	retry.step = func(ctx context.Context, in store.Store, batch store.Filter) (int, error) {
		return in.Retry(ctx, batch)
	}
	return retry.run(ctx, st)
}
