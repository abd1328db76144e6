package batch

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/store"
)

// Failures returns the failed deliveries of a batch with their events and errors, in the order in which the events were
// fired. It reads a page at a time, so a long list needs little memory. An error is the last value of the sequence.
//
// You can call it while the batch is open, and afterwards for as long as the store keeps the events. A delivery that has
// been retried or dismissed no longer appears. Nested batches have their own lists.
func Failures(ctx context.Context, st store.Store, id int64) iter.Seq2[waybill.Failure, error] {
	return func(yield func(waybill.Failure, error) bool) {
		for after := int64(0); ; {
			page, last, err := failuresAfter(ctx, st, id, after)
			if err != nil {
				yield(waybill.Failure{}, fmt.Errorf("list the failures of batch %d: %w", id, err))
			}
			for _, one := range page {
				if !yield(one, nil) {
					return
				}
			}
			if after = last; last == 0 {
				return
			}
		}
	}
}

// membersPerPage limits how many payloads Failures has in memory.
const membersPerPage = 100

// failuresAfter returns the failures of the next members after an event, and the last of those members or 0.
func failuresAfter(ctx context.Context, st store.Store, id, after int64) (page []waybill.Failure, last int64, err error) {
	members, err := batches.TableOf(st).FailedMembers(ctx, id, after, membersPerPage)
	if len(members) == 0 {
		return nil, 0, err
	}
	failed, err := st.Deliveries(ctx, store.Filter{Batch: id, Events: members, Status: waybill.Failed, Limit: -1})
	if err != nil {
		return nil, 0, err
	}
	events, err := st.Events(ctx, store.EventFilter{IDs: members, Limit: len(members)})
	if err != nil {
		return nil, 0, err
	}
	byID := map[int64]*waybill.Event{}
	for _, event := range events {
		byID[event.ID] = event
	}
	slices.SortFunc(failed, func(a, b store.Delivery) int {
		return cmp.Or(cmp.Compare(a.EventID, b.EventID), cmp.Compare(a.ID, b.ID))
	})
	for _, d := range failed {
		page = append(page, failure.Describe(st.Info().Registry, d, byID[d.EventID]))
	}
	return page, members[len(members)-1], nil
}
