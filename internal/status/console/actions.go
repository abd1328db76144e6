package console

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/actionlog"
	"github.com/waybill-go/waybill/store"
)

// Action is the record of what an operator did. A large change has one for each chunk.
type Action struct {
	Event      int64                      `json:"event_id"`
	At         time.Time                  `json:"at"`
	Action     string                     `json:"action"`
	By         string                     `json:"by"`
	Reason     string                     `json:"reason,omitempty"`
	Filter     map[string]json.RawMessage `json:"filter,omitempty"`
	Deliveries int64                      `json:"deliveries,omitempty"`
	Events     int64                      `json:"events,omitempty"`
	Reopened   int64                      `json:"reopened,omitempty"` // of the deliveries
	Failed     int64                      `json:"failed,omitempty"`   // those of the pruned events that had a failed delivery
	Payloads   int64                      `json:"payloads,omitempty"` // that a prune has deleted from other events
	Early      bool                       `json:"early,omitempty"`
	Running    bool                       `json:"running,omitempty"`
	Lost       bool                       `json:"lost,omitempty"`
	Handled    bool                       `json:"handled,omitempty"`
	Undo       string                     `json:"undo,omitempty"` // the id of a cancel that can be undone
}

const shownActions = 50

// Actions returns a page of the log, as actionlog.Find selects it.
func Actions(ctx context.Context, st store.Store, only string, before int64) (all []Action, next int64, err error) {
	ids, next, err := actionlog.Find(ctx, st, only, before, shownActions)
	if len(ids) == 0 {
		return []Action{}, next, err
	}
	records, err := st.Events(ctx, store.EventFilter{IDs: ids})
	for _, record := range slices.Backward(records) {
		var did struct {
			Action
			Cancelled []int64
		}
		_ = json.Unmarshal(record.Payload, &did) // it reads what it can
		did.Event, did.At = record.ID, record.RecordedAt
		if did.Cancelled != nil && IsCancelID(record.CorrelationID) {
			left := store.Filter{IDs: did.Cancelled, Status: waybill.Cancelled, Retriable: true} // not pruned, erased or retried
			if n, err := st.Matching(ctx, store.CountRequest{Filter: left, UpTo: 1}); err != nil {
				return nil, 0, err
			} else if n > 0 {
				did.Undo = record.CorrelationID
			}
		}
		all = append(all, did.Action)
	}
	return all, next, err
}
