package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// A cancel can't be undone by repeating its filter, which also selects whatever else has been cancelled, and its ids can
// be too many to paste. But each chunk's record lists its deliveries. So an operator's cancel gives its records one
// correlation id, which is the time when it began, and thus also says where to look for them.

const cancelIDLayout = "20060102T150405.000000Z"

// cancel is ops.Cancel with an undo, if it has ended unfinished deliveries. Dismissed ones can't become failed again, events
// that were waiting for their first receiver leave nothing to retry, and neither does a payload that is deleted with the cancel.
func cancel(ctx context.Context, st store.Store, filter store.Filter, how ops.Action) (did Result, err error) {
	now, err := st.Now(ctx)
	if err != nil {
		return did, err
	}
	dismissed := 0
	if how.Failed && !how.DryRun {
		failed := filter
		failed.Status = waybill.Failed
		if err := read.EachDelivery(ctx, st, failed, func(store.Delivery) { dismissed++ }); err != nil {
			return did, err
		}
	}
	id := now.UTC().Format(cancelIDLayout)
	did.Count, did.Busy, err = ops.Cancel(waybill.WithCorrelation(ctx, id), st, filter, how)
	if how.DryRun || filter.Status == waybill.Failed || did.Count <= dismissed {
		return did, err
	}
	did.Undoable = did.Count - dismissed
	filter.Status, filter.State, filter.Error, filter.Retriable = waybill.Cancelled, "", "", true
	filter.Since, filter.Until = now, time.Time{}
	if ended, failed := st.Matching(ctx, store.CountRequest{Filter: filter}); failed == nil {
		if how.Running { // interrupted runs haven't ended yet
			ended += did.Busy
		}
		did.Undoable = min(did.Undoable, ended-dismissed)
	}
	if did.Undoable > 0 {
		did.Undo = id
	}
	return did, err
}

// WhatUndoes names the part of a cancel that its undo covers, as in "undo this".
func (r Result) WhatUndoes() string {
	if r.Undoable < r.Count {
		return fmt.Sprintf("undo this for %s of the %s", words.Grouped(r.Undoable), words.Grouped(r.Count))
	}
	return "undo this"
}

// IsCancelID reports whether a record's correlation id is that of a cancel.
func IsCancelID(id string) bool {
	_, err := time.Parse(cancelIDLayout, id)
	return err == nil
}

// byUndo restricts a filter to the unfinished deliveries that a cancel has ended, except those that something else has ended
// since. If some of the runs that it has interrupted haven't returned yet, the note says so.
func byUndo(ctx context.Context, st store.Store, id string, filter *store.Filter) (note string, err error) {
	began, err := time.Parse(cancelIDLayout, id)
	if err != nil {
		return "", input.Errorf("%.100q isn't the id of a cancel: use the one that the cancel has printed", id)
	}
	if filter.IDs != nil || filter.State != "" || (filter.Status != "" && filter.Status != waybill.Cancelled) {
		return "", input.Errorf("an undo selects its own deliveries: leave out the ids and the status")
	}
	cancelledAt, err := recordedBy(ctx, st, id, began)
	if err != nil {
		return "", err
	}
	var running []int64
	all := store.Filter{IDs: slices.AppendSeq([]int64{}, maps.Keys(cancelledAt))}
	err = read.EachDelivery(ctx, st, all, func(d store.Delivery) {
		hasRunAgain := d.DueAt.After(cancelledAt[d.ID]) && !d.DueAt.After(d.SettledAt) // a retry sets the due time
		if d.Status == waybill.Cancelled && !hasRunAgain {
			filter.IDs = append(filter.IDs, d.ID)
		} else if d.Status == waybill.Running {
			running = append(running, d.ID)
		}
	})
	if err == nil && running != nil {
		running, err = st.Interrupted(ctx, running)
	}
	if len(running) > 0 {
		note = words.Count(len(running), "run is", "runs are") + " still being interrupted: repeat the undo in a few seconds"
	}
	if filter.Status = waybill.Cancelled; err == nil && filter.IDs == nil {
		err = input.NotFoundf("%s", cmp.Or(note, fmt.Sprintf("the cancel %s has left nothing to undo in the namespace %s", id, st.Info().Namespace)))
	}
	return note, err
}

// recordedBy returns when a cancel has selected each delivery that no later cancel has.
func recordedBy(ctx context.Context, st store.Store, id string, began time.Time) (at map[int64]time.Time, err error) {
	page := store.EventFilter{Name: read.ActionEvent, Limit: 100}
	if page.After, err = read.IDBefore(ctx, st, began.Add(-time.Hour)); err != nil { // ids are only nearly in order
		return nil, err
	}
	at = map[int64]time.Time{}
	for {
		records, err := st.Events(ctx, page)
		for _, record := range records {
			var did struct{ Cancelled []int64 }
			_ = json.Unmarshal(record.Payload, &did) // a record without its payload lists nothing
			for _, delivery := range did.Cancelled {
				if delete(at, delivery); record.CorrelationID == id {
					at[delivery] = record.RecordedAt
				}
			}
			page.After = record.ID
		}
		if len(records) < page.Limit {
			return at, err
		}
	}
}
