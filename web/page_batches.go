package web

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
)

var batchesSection = section{
	title: "Batches",
	pages: []view{{
		path: "/batches", name: "batches", answer: sharingPages(batchPage), back: withoutParameters,
		accepts: []parameter{batchParam.orEmpty(), openParam.orEmpty(), parentParam.orEmpty(), afterParam.orEmpty()},
	}, batchView},
	actions: []action{{
		name: "cancel_batch", do: cancelBatch, Title: "Cancel batch", Single: true, Destroys: true,
		accepts: []parameter{batchParam.once(), runningParam.option("Also interrupt its running deliveries")},
	}},
}

var (
	batchParam  = param("batch", parse.ID)
	parentParam = param("parent", parse.ID)
	openParam   = param("open", parse.Bool)
)

// batchList is a page of batches.
type batchList struct {
	batchProgress `json:"-"`

	At      time.Time   `json:"at"`
	Open    bool        `json:"open"`             // only those that have not ended are listed, oldest first
	Parent  int64       `json:"parent,omitempty"` // only those that are nested in this batch are listed, oldest first
	Batches []ops.Batch `json:"batches"`
	Next    int64       `json:"next,omitempty"` // after= of the next page
}

func batchPage(r *request) (_ any, err error) {
	list := &batchList{Open: openParam.of(r), Parent: parentParam.of(r)}
	if list.Open && list.Parent != 0 {
		return nil, refuse("open and parent exclude each other: remove one")
	}
	filter := ops.BatchFilter{ID: batchParam.of(r), Open: list.Open, Parent: list.Parent, After: afterParam.of(r), Limit: pageSize}
	if list.Batches, list.Next, err = ops.Batches(r.Context(), r.Store, filter); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

// batchProgress counts the deliveries of a batch, for the pages that show its progress bar.
type batchProgress struct{}

func (batchProgress) CancelledOf(b ops.Batch) int64 { return b.Cancelled - b.CancelledNested }
func (p batchProgress) Finished(b ops.Batch) int64  { return b.Succeeded + b.Failed + p.CancelledOf(b) }
func (p batchProgress) Total(b ops.Batch) int64     { return p.Finished(b) + b.Owed }

func cancelBatch(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	if batchParam.of(r) == 0 {
		return changeData{}, refuse("name a batch")
	}
	a.Running = runningParam.of(r)
	return changeOf(ops.CancelBatch(ctx, r.Config.Store, batchParam.of(r), a))
}
