package asynq

import (
	"context"
	"fmt"
	"slices"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/store"
)

// If a task's Retention is longer than the store's Keep, its completed copy outlives its row. The Inspector then
// describes the task from that copy.

// errPruned is the answer to a change that needs the row of such a task.
var errPruned = fmt.Errorf("%w in the store: it has completed and was pruned; to repeat it, delete it and enqueue it again",
	asynq.ErrTaskNotFound)

// prunedAmong returns the deliveries of those entries that are completed copies without a row.
func prunedAmong(ctx context.Context, st store.Store, entries []layout.Entry) (map[int64]bool, error) {
	var ids []int64
	pruned := map[int64]bool{}
	for _, e := range entries {
		if e.State == layout.Completed && e.Delivery > 0 {
			ids = append(ids, e.Delivery)
			pruned[e.Delivery] = true
		}
	}
	for batch := range slices.Chunk(ids, inspectSize) {
		rows, err := st.Lookup(ctx, batch)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			delete(pruned, row.DeliveryID)
		}
	}
	return pruned, nil
}

// withoutClaim removes the headers that a relay has added to a copy.
func withoutClaim(info *asynq.TaskInfo) *asynq.TaskInfo {
	for _, name := range []string{layout.DeliveryHeader, layout.ClaimedByHeader, layout.ClaimedAtHeader, layout.StampHeader} {
		delete(info.Headers, name)
	}
	if len(info.Headers) == 0 {
		info.Headers = nil
	}
	return info
}
