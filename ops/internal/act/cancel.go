package act

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/input"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// Cancel is ops.Cancel.
func Cancel(ctx context.Context, st store.Store, filter store.Filter, action Action) (cancelled, busy int, err error) {
	if err := checkFilter(filter); err != nil {
		return 0, 0, fmt.Errorf("cancel: %w", err)
	}
	alsoFailed := filter.Status == "" && action.Failed
	filter.Status = cmp.Or(filter.Status, waybill.Pending)
	if filter.Status != waybill.Pending && filter.Status != waybill.Failed {
		return 0, 0, input.Errorf("cancel: %s deliveries cannot be cancelled: only pending and failed ones can", filter.Status)
	}
	onlyCounts := action.DryRun && action.Set == nil
	if filter.Status == waybill.Pending && !onlyCounts {
		if err := port.Of(st).AwaitReplays(ctx, filter); err != nil {
			return 0, 0, fmt.Errorf("cancel: %w", err)
		}
	}
	var keyless []store.Delivery
	if filter.Status == waybill.Pending {
		if keyless, err = awaitKeys(ctx, st, filter); err != nil {
			return 0, 0, fmt.Errorf("cancel: %w", err)
		}
	}
	cancel := change{Action: action, name: "cancel", filter: filter, statuses: []waybill.Status{filter.Status}}
	cancel.byEvent = filter.IDs == nil
	if alsoFailed {
		cancel.statuses = append(cancel.statuses, waybill.Failed)
	}
	cancel.step = func(ctx context.Context, in store.Store, batch store.Filter) (int, error) {
		n, _, err := in.Cancel(ctx, batch)
		return n, err
	}
	cancelled, err = cancel.run(ctx, st)
	if err == nil && filter.Status == waybill.Pending { // now, because relays claim deliveries at the same time
		busy, err = claimed(ctx, st, filter)
	}
	actionFollows := action.DryRun && cancelled > 0
	if err == nil && len(keyless) > 0 && !actionFollows && !port.Of(st).InTransaction() {
		err = keysUnknown(keyless)
	}
	return cancelled, busy + len(keyless), err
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
