package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// BatchDetails is a batch with its nested batches and the failures that are still unresolved.
type BatchDetails struct {
	Batch
	// Deliveries is how many deliveries a list of the batch has now.
	Deliveries int64 `json:"deliveries"`
	// Note says why that list differs from the totals of an ended batch, as it does after a prune or a retry.
	Note string `json:"note,omitempty"`
	// StillFailed counts the failed deliveries that nobody has retried or dismissed. Unlike Failed, it keeps changing after
	// the batch has ended. It doesn't include those of nested batches.
	StillFailed int64 `json:"still_failed"`
	// MembersUnknown means that the list of members has been deleted, so their failures can't be found by batch.
	MembersUnknown bool `json:"members_unknown,omitempty"`
	// RetryWarning names the failure events that have already fired for those deliveries.
	RetryWarning string `json:"retry_warning,omitempty"`
	// NestedFailures lists the nested batches, at any depth, that still have failed deliveries.
	NestedFailures []NestedFailure `json:"nested_failures,omitempty"`

	Nested     []Batch `json:"nested,omitempty"`      // the first 20 batches that are directly nested in this one
	MoreNested bool    `json:"more_nested,omitempty"` // there are more, which BatchFilter.Parent selects
}

// NestedFailure counts the deliveries of a nested batch that are still failed.
type NestedFailure struct {
	Batch  int64 `json:"batch"`
	Failed int64 `json:"failed"`
}

// InspectBatch returns the details of one batch, or a [NotFoundError].
func InspectBatch(ctx context.Context, st store.Store, id int64) (*BatchDetails, error) {
	if id == 0 { // a filter would select all batches
		return nil, typed(read.UnknownBatch(id))
	}
	found, _, err := Batches(ctx, st, BatchFilter{ID: id})
	if err != nil {
		return nil, err
	}
	nested, next, err := Batches(ctx, st, BatchFilter{Parent: id, Limit: 20})
	if err != nil {
		return nil, err
	}
	failing, err := batches.TableOf(st).FailingWithin(ctx, id)
	if err != nil {
		return nil, err
	}
	hasMembers, err := batches.TableOf(st).HasMembers(ctx, id)
	if err != nil {
		return nil, err
	}
	details := &BatchDetails{Batch: found[0], Nested: nested, MoreNested: next != 0}
	details.MembersUnknown = details.Members > 0 && !hasMembers
	for _, one := range failing {
		if one.ID == id {
			details.StillFailed = one.Failed
		} else {
			details.NestedFailures = append(details.NestedFailures, NestedFailure{one.ID, one.Failed})
		}
	}
	if err := details.compareWithList(ctx, st); err != nil {
		return nil, err
	}
	if details.StillFailed > 0 {
		details.RetryWarning, err = read.BatchRetryWarning(ctx, st, id)
	}
	return details, err
}

// compareWithList sets Deliveries and Note.
func (b *BatchDetails) compareWithList(ctx context.Context, st store.Store) error {
	cancelled := b.Cancelled - b.CancelledNested
	counted := b.Owed + b.Succeeded + b.Failed + cancelled
	if b.Deliveries = counted; b.EndedAt.IsZero() {
		return nil
	}
	now, err := batches.TableOf(st).Recount(ctx, b.ID)
	now.Cancelled -= now.CancelledNested
	b.Deliveries = now.Owed + now.Succeeded + now.Failed + now.Cancelled
	switch {
	case b.Deliveries < counted:
		b.Note = words.Count(counted-b.Deliveries, "of these deliveries is", "of these deliveries are") +
			" no longer listed, usually because of a prune"
	case now.Owed > 0 || now.Succeeded != b.Succeeded || now.Failed != b.Failed || now.Cancelled != cancelled:
		b.Note = fmt.Sprintf("its deliveries have changed since the batch ended. It now has %s unfinished, %s succeeded, "+
			"%s failed and %s cancelled",
			words.Grouped(now.Owed), words.Grouped(now.Succeeded), words.Grouped(now.Failed), words.Grouped(now.Cancelled))
	}
	return err
}

// BatchErrors groups the deliveries of a batch that are still failed by receiver and cause, as [Errors] does, with the
// largest group first. It reads at most the newest 10,000 of them.
func BatchErrors(ctx context.Context, st store.Store, id int64) ([]Cause, error) {
	filter := store.Filter{Batch: id, Status: waybill.Failed, Limit: 10_000}
	if err := read.CheckBatch(ctx, st, filter); err != nil || id == 0 {
		return nil, typed(cmp.Or(err, read.UnknownBatch(id)))
	}
	failed, err := st.Deliveries(ctx, filter)
	if err != nil {
		return nil, err
	}
	read.ShowPlaceholders(failed)
	counts := make([]store.ErrorCount, len(failed))
	for i, d := range failed {
		counts[i] = store.ErrorCount{
			Receiver: d.Receiver, Error: d.LastError, Attempts: int64(d.Attempts), Failed: 1,
			First: d.SettledAt, Last: d.SettledAt, Delivery: d.ID,
		}
	}
	counts, _ = mergeByCause(counts)
	slices.SortStableFunc(counts, func(a, b store.ErrorCount) int { return cmp.Compare(b.Failed, a.Failed) })
	causes, err := withPauses(ctx, st, counts)
	if err != nil {
		return nil, err
	}
	return causes, nameTypes(ctx, st, causes, failed)
}
