package ops

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// Cancel cancels pending deliveries, the oldest first, and returns how many. It also
// returns how many are queued or running, because those go on. Without a limit it takes
// all that match now. To cancel everything, set the filter's status to pending. With status
// failed it dismisses failed deliveries, so that Status reports them no more.
//
// It first waits for open replays and retries, so that it also cancels their deliveries.
//
// It returns the number of cancelled ones also beside an error.
func Cancel(ctx context.Context, st store.Store, filter store.Filter, action Action) (cancelled, busy int, err error) {
	if err := checkFilter(filter); err != nil {
		return 0, 0, fmt.Errorf("cancel: %w", err)
	}
	filter.Status = cmp.Or(filter.Status, waybill.Pending)
	if filter.Status != waybill.Pending && filter.Status != waybill.Failed {
		return 0, 0, fmt.Errorf("cancel: %s deliveries cannot be cancelled: only pending and failed ones can", filter.Status)
	}
	onlyCounts := action.DryRun && action.Set == nil
	if filter.Status == waybill.Pending && !onlyCounts {
		if err := port.Of(st).AwaitReplays(ctx, filter); err != nil {
			return 0, 0, fmt.Errorf("cancel: %w", err)
		}
	}
	cancel := change{Action: action, name: "cancel", filter: filter, statuses: []waybill.Status{filter.Status}}
	cancel.step = func(ctx context.Context, in store.Store, batch store.Filter) (int, error) {
		n, _, err := in.Cancel(ctx, batch)
		return n, err
	}
	cancelled, err = cancel.run(ctx, st)
	if err == nil && filter.Status == waybill.Pending { // now, because relays claim deliveries at the same time
		busy, err = claimed(ctx, st, filter)
	}
	return cancelled, busy, err
}

// claimed returns how many matching deliveries are queued or running.
func claimed(ctx context.Context, st store.Store, filter store.Filter) (claimed int, err error) {
	for _, status := range []waybill.Status{waybill.Queued, waybill.Running} {
		filter.Status = status
		n, err := st.Matching(ctx, filter)
		if err != nil {
			return 0, err
		}
		claimed += n
	}
	return claimed, nil
}
