package web

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
)

var incomingSection = section{
	title: "Incoming",
	pages: []view{{
		path: "/incoming", name: "incoming", answer: sharingPages(incomingRows), back: withoutParameters,
		accepts: []parameter{idParam.repeated(), failedParam.orEmpty(), afterParam.orEmpty(), payloadParam.orEmpty()},
	}},
	actions: []action{{
		name: "retry_incoming", do: retryIncoming, Title: "Retry",
		accepts: []parameter{idParam.repeated(), setParam.once(), limitOption},
	}, {
		name: "delete_incoming", do: deleteIncoming, role: Administer, Title: "Delete", Destroys: true,
		accepts: []parameter{idParam.repeated(), failedParam.once(), setParam.once(), limitOption},
	}},
}

var failedParam = param("failed", parse.Bool)

// incomingList is a page of the rows that programs have inserted with SQL, and that no relay has fired yet.
type incomingList struct {
	At     time.Time         `json:"at"`
	Failed bool              `json:"failed"` // only the rows that cannot be fired are listed
	Rows   []ops.IncomingRow `json:"rows"`
	Next   int64             `json:"next,omitempty"` // after= of the next page
}

func (r *request) incomingFilter() ops.IncomingFilter {
	return ops.IncomingFilter{IDs: idParam.allOf(r), Failed: failedParam.of(r), After: afterParam.of(r), Limit: limitParam.of(r)}
}

func incomingRows(r *request) (_ any, err error) {
	filter := r.incomingFilter()
	filter.Limit = pageSize
	list := &incomingList{Failed: filter.Failed}
	if list.Rows, list.Next, err = ops.ListIncoming(r.Context(), r.Store, filter, payloadParam.of(r)); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

func retryIncoming(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	n, err := ops.RetryIncoming(ctx, r.Config.Store, r.incomingFilter(), a)
	return changeData{Count: n, Text: counted(a, n, "incoming row", "incoming rows") + " tried again"}, err
}

func deleteIncoming(ctx context.Context, r *request, a ops.Action) (changeData, error) {
	n, err := ops.DeleteIncoming(ctx, r.Config.Store, r.incomingFilter(), a)
	deleted := counted(a, n, "incoming row", "incoming rows") + " deleted"
	text := deleted + ", and their events " + tense(a, "are", "would be")
	if n == 1 {
		text = deleted + ", and its event " + tense(a, "is", "would be")
	}
	return changeData{Count: n, Text: text + " lost"}, err
}
