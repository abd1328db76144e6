package act

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/input"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// Retry is ops.Retry.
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
		return 0, input.Errorf("retry: queued deliveries cannot be retried: " +
			"each runs when a worker is free, and a relay sends it again if the queue has lost its message")
	case filter.Status == waybill.Running:
		return 0, input.Errorf("retry: running deliveries cannot be retried: wait for their outcome")
	case filter.Status == "" && (action.Waiting || filter.Early):
		retry.statuses = append(retry.statuses, waybill.Pending)
	}
	now, err := st.Now(ctx)
	if err != nil {
		return 0, fmt.Errorf("retry: %w", err)
	}
	retry.keep = func(d store.Delivery) bool {
		switch {
		case read.IsDeletedTask(d):
			return filter.IDs != nil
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
