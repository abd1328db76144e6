package web

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/ops"
)

var batchView = view{path: "/batch/{id}", name: "batch", answer: sharingPages(oneBatch), back: withoutParameters}

// batchDetails is one batch with its failures.
type batchDetails struct {
	batchProgress `json:"-"`

	At time.Time `json:"at"`
	*ops.BatchDetails
	Errors []ops.Cause `json:"errors"` // the 50 most frequent causes among its newest 10,000 failed deliveries
}

func oneBatch(r *request) (any, error) {
	id, err := r.id()
	if err != nil {
		return nil, err
	}
	page := &batchDetails{}
	if page.BatchDetails, err = ops.InspectBatch(r.Context(), r.Store, id); err != nil {
		return nil, err
	}
	if page.Errors, err = ops.BatchErrors(r.Context(), r.unconcealed, id); err != nil {
		return nil, err
	}
	page.Errors = page.Errors[:min(len(page.Errors), pageSize)]
	if c, conceals := r.Store.(*concealed); conceals {
		page.Errors = c.causes(page.Errors)
	}
	page.At, err = r.Store.Now(r.Context())
	return page, err
}

// Failures returns the search for the batch's failed deliveries.
func (b *batchDetails) Failures() string { return fmt.Sprint("status:failed batch:", b.ID) }

// Ungrouped counts the failed deliveries that Errors leaves out.
func (b *batchDetails) Ungrouped() int64 {
	n := b.StillFailed
	for _, cause := range b.Errors {
		n -= cause.Failed
	}
	return max(n, 0)
}
