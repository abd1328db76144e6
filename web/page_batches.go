package web

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/ops"
)

// batchList is a page of batches.
type batchList struct {
	At      time.Time   `json:"at"`
	Open    bool        `json:"open"` // only those that have not ended are listed, oldest first
	Batches []ops.Batch `json:"batches"`
	Next    int64       `json:"next,omitempty"` // after= of the next page
}

func batchPage(r *request) (_ any, err error) {
	list := &batchList{Open: r.given.open}
	filter := ops.BatchFilter{ID: r.given.batch, Open: r.given.open, After: r.given.after, Limit: pageSize}
	if list.Batches, list.Next, err = ops.Batches(r.Context(), r.Store, filter); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// Settled and Total count the deliveries of a batch, for its progress bar.
func (batchList) Settled(b ops.Batch) int64 { return b.Succeeded + b.Failed + b.Cancelled }
func (l batchList) Total(b ops.Batch) int64 { return l.Settled(b) + b.Owed }

func cancelBatch(ctx context.Context, r *request, a ops.Action) (Change, error) {
	if r.given.batch == 0 {
		return Change{}, refuse("name a batch")
	}
	a.Running = r.given.running
	return changeOf(ops.CancelBatch(ctx, r.Config.Store, r.given.batch, a))
}
