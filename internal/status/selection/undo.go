package selection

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

// Cancel is ops.Cancel that also returns its id for ByUndo, if it has ended unfinished deliveries. Dismissed ones can't
// become failed again, so that has no undo.
func Cancel(
	ctx context.Context, st store.Store, filter store.Filter, action ops.Action,
) (cancelled, busy int, id string, err error) {
	now, err := st.Now(ctx)
	if err != nil {
		return 0, 0, "", err
	}
	dismissed := 0
	if action.Failed && !action.DryRun {
		failed := filter
		failed.Status = waybill.Failed
		if err := read.EachDelivery(ctx, st, failed, func(store.Delivery) { dismissed++ }); err != nil {
			return 0, 0, "", err
		}
	}
	id = now.UTC().Format(cancelIDLayout)
	cancelled, busy, err = ops.Cancel(waybill.WithCorrelation(ctx, id), st, filter, action)
	if action.DryRun || filter.Status == waybill.Failed || cancelled <= dismissed {
		return cancelled, busy, "", err
	}
	if filter.Events != nil || filter.Batch != 0 { // events that were waiting for their first receiver leave nothing to retry
		ended := store.Filter{Events: filter.Events, Batch: filter.Batch, Status: waybill.Cancelled, SettledSince: now, Limit: 1}
		if found, failed := st.Deliveries(ctx, ended); failed == nil && len(found) == 0 {
			id = ""
		}
	}
	return cancelled, busy, id, err
}

// IsCancelID reports whether a record's correlation id is from Cancel.
func IsCancelID(id string) bool {
	_, err := time.Parse(cancelIDLayout, id)
	return err == nil
}

// ByUndo restricts a filter to the unfinished deliveries that a cancel has ended, except those that something else has ended
// since. If some of the runs that it has interrupted haven't returned yet, the note says so.
func ByUndo(ctx context.Context, st store.Store, id string, filter *store.Filter) (note string, err error) {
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
