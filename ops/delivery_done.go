package ops

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/status/show"
	"github.com/waybill-go/waybill/store"
)

// Done is what an operator did to a delivery.
type Done struct {
	Action string    `json:"action"` // retry or cancel
	At     time.Time `json:"at"`
	By     string    `json:"by,omitempty"` // empty if the record is deleted
	Reason string    `json:"reason,omitempty"`
}

// doneTo returns what operators did to a delivery, oldest first. It leaves out retries that
// only ended a backoff, because the history does not have them.
func doneTo(ctx context.Context, st store.Store, d *DeliveryDetails) (all []Done, err error) {
	replaced, err := figures.TableOf(st).RetryTimes(ctx, d.ID) // for each settled attempt but the current one
	if err != nil {
		return nil, err
	}
	runBegan := map[int]time.Time{} // of the cancels that have interrupted a run, by their place in all
	for i, attempt := range d.History {
		if attempt.Outcome == string(waybill.Cancelled) && show.ReplacedBy(attempt) == 0 && !attempt.Expired {
			runBegan[len(all)] = attempt.TakenAt
			all = append(all, Done{Action: "cancel", At: attempt.EndedAt})
		}
		if !waybill.Status(attempt.Outcome).Settled() {
			continue
		}
		next := store.Attempt{DueAt: d.DueAt}
		if i+1 < len(d.History) {
			next = d.History[i+1]
		}
		at := next.DueAt
		retried := !at.Equal(attempt.DueAt) // a cancel of a failed delivery keeps the time
		if len(replaced) > 0 {              // so does a retry of a scheduled one
			at, replaced = replaced[0], replaced[1:]
			retried = retried || attempt.Outcome != string(waybill.Failed)
		}
		if retried {
			all = append(all, Done{Action: "retry", At: at})
		}
	}
	var known []Done
	for i, done := range all {
		found, err := done.readRecord(ctx, st, &d.Delivery, runBegan[i])
		if err != nil {
			return nil, err
		}
		// A worker also cancels by itself, at the receiver's request. The history has the reason.
		if found || runBegan[i].IsZero() {
			known = append(known, done)
		}
	}
	return known, nil
}

// nearby is how far the id of a record can be from those of other events of its time.
const nearby = 5000

// readRecord finds who did it, and why. The change and its record are one transaction, so
// their times are equal or nearly so. But an interrupted run ends later, so its record is the last one of the run.
func (d *Done) readRecord(
	ctx context.Context, st store.Store, delivery *store.Delivery, runBegan time.Time,
) (found bool, err error) {
	id, err := read.SearchID(ctx, st, d.At, delivery.EventID, nearby)
	if err != nil {
		return false, err
	}
	events, err := st.Events(ctx, store.EventFilter{
		Name: read.ActionEvent, After: max(0, id-nearby), Before: id + 2*nearby, Limit: -1,
	})
	if err != nil {
		return false, err
	}
	slices.SortStableFunc(events, func(a, b *waybill.Event) int { return a.RecordedAt.Compare(b.RecordedAt) })
	from, to := d.At, d.At.Add(read.ChunkTimeout)
	if !runBegan.IsZero() {
		from, to = runBegan, d.At
		slices.Reverse(events)
	}
	for _, event := range events {
		var record struct {
			Action, By, Reason string
			Reopened           int
			Filter             store.Filter
		}
		if event.RecordedAt.Before(from) || event.RecordedAt.After(to) || json.Unmarshal(event.Payload, &record) != nil {
			continue
		}
		reopened := d.Action == "retry" && record.Reopened > 0
		if record.Action != d.Action && !reopened {
			continue
		}
		named := delivery.ID
		if reopened { // a replay names events
			named = delivery.EventID
		}
		ids, receiver := record.Filter.IDs, record.Filter.Receiver
		if (ids != nil && !slices.Contains(ids, named)) || (receiver != "" && receiver != delivery.Receiver) {
			continue
		}
		if batch := record.Filter.Batch; batch != 0 && delivery.Batch != 0 && batch != delivery.Batch {
			// Either the record is about other deliveries, or this one belongs to several batches or to a nested one.
			selected := store.Filter{IDs: []int64{delivery.ID}, Batch: batch, Nested: record.Filter.Nested}
			if n, err := st.Matching(ctx, store.CountRequest{Filter: selected}); err != nil {
				return false, err
			} else if n == 0 {
				continue
			}
		}
		d.By, d.Reason = record.By, record.Reason
		return true, nil
	}
	return false, nil
}
