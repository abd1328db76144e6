package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/advice/read"
	"github.com/waybill-go/waybill/store"
)

// Prune deletes events with their history, if their last delivery settled longer ago than
// keep, or if their own time is over. Owed deliveries and their events always stay. It ends when limit
// events are deleted, or never if limit is 0. Relays do the same every minute, unless that is turned off.
// An event that is larger than a chunk is deleted in steps, and replays skip it after the first.
//
// It returns what it deleted even with an error.
func Prune(
	ctx context.Context, st store.Store, keep time.Duration, limit int, action Action,
) (total store.Pruned, err error) {
	return PruneInBatches(ctx, st, keep, limit, 0, action)
}

// PruneInBatches is Prune with at most rows events, attempts and payloads in each transaction.
// 0 is the store's default.
func PruneInBatches(
	ctx context.Context, st store.Store, keep time.Duration, limit, rows int, action Action,
) (total store.Pruned, err error) {
	defer setType(&err)
	if err := read.CheckLimit(limit); err != nil {
		return total, fmt.Errorf("prune: %w", err)
	}
	request := store.PruneRequest{Keep: keep, Limit: max(chunkSize, rows), Rows: rows, DryRun: action.DryRun}
	if request.At, err = action.asOf(ctx, st, "prune"); err != nil {
		return total, fmt.Errorf("prune: %w", err)
	}
	for {
		if err := ctx.Err(); err != nil {
			return total, err
		}
		if limit > 0 {
			request.Limit = min(request.Limit, limit-int(total.Events))
		}
		var pruned store.Pruned
		err := action.transact(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
			pruned, err = in.Prune(ctx, request)
			if err != nil || pruned.Events+pruned.Payloads == 0 {
				return nil, err
			}
			filter := map[string]string{"older_than": keep.String()}
			return &recorded{Action: "prune", Filter: filter, Events: pruned.Events}, nil
		})
		if err != nil {
			return total, fmt.Errorf("prune: %w", err)
		}
		total.Events += pruned.Events
		total.Attempts += pruned.Attempts
		total.Payloads += pruned.Payloads
		total.Next = pruned.Next
		if total.Next == 0 || (limit > 0 && int(total.Events) >= limit) {
			return total, nil
		}
		request.After = total.Next
	}
}
