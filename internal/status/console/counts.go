package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// StatusCount is how many deliveries have a status.
type StatusCount struct {
	Deliveries int
	Exact      bool // otherwise there can be more
}

// A list can refresh every 2 seconds, and the history can have a hundred million rows. So each count stops at
// countedUpTo. No index has the succeeded or the cancelled deliveries, so only the newest ids are read for them.
const (
	countedUpTo = 10_000
	countedIDs  = 25_000
)

// StatusWords divide the deliveries as the command status does, so each delivery has exactly one of them.
var StatusWords = []string{"failed", stored.Retrying, stored.Waiting, stored.Scheduled, "running", "succeeded", "cancelled"}

// CountByStatus counts the deliveries that a filter selects with each of the StatusWords. The empty word has their sum.
// If the filter has another word as its status, that is counted too.
func CountByStatus(ctx context.Context, st store.Store, filter store.Filter) (map[string]StatusCount, error) {
	if err := read.CheckBatch(ctx, st, filter); err != nil {
		return nil, err
	}
	above, err := lastUncountedID(ctx, st)
	if err != nil {
		return nil, err
	}
	counts := map[string]StatusCount{}
	sum := StatusCount{Exact: true}
	words := StatusWords
	if own := cmp.Or(filter.State, string(filter.Status)); own != "" && !slices.Contains(words, own) {
		words = append(slices.Clone(words), own)
	}
	for i, word := range words {
		status, state, _ := stored.ParseStatus(word)
		filter.Status, filter.State = waybill.Status(status), state
		var leftOut int64
		if filter.Batch == 0 && (filter.Status == waybill.Succeeded || filter.Status == waybill.Cancelled) { // a batch has an index
			leftOut = above
		}
		n, err := st.Matching(ctx, store.CountRequest{Filter: filter, UpTo: countedUpTo + 1, Above: leftOut})
		if err != nil {
			return nil, err
		}
		count := StatusCount{Deliveries: min(n, countedUpTo), Exact: n <= countedUpTo && leftOut == 0}
		if counts[word] = count; i < len(StatusWords) {
			sum.Deliveries += count.Deliveries
			sum.Exact = sum.Exact && count.Exact
		}
	}
	if !sum.Exact {
		sum.Deliveries = min(sum.Deliveries, countedUpTo)
	}
	counts[""] = sum
	return counts, nil
}

// lastUncountedID returns the id before the newest countedIDs ones, or 0 if no delivery is that old.
func lastUncountedID(ctx context.Context, st store.Store) (int64, error) {
	newest, err := st.Deliveries(ctx, store.Filter{Limit: 1})
	if err != nil || len(newest) == 0 || newest[0].ID <= countedIDs {
		return 0, err
	}
	last := newest[0].ID - countedIDs
	older, err := st.Deliveries(ctx, store.Filter{Before: last + 1, Limit: 1})
	if err != nil || len(older) == 0 {
		return 0, err
	}
	return last, nil
}
