package pages

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/status/selection"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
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
	Undo       string                     `json:"undo,omitempty"` // the id of a cancel that can be undone
}

const (
	shownActions    = 50
	eventsPerSearch = 1_000_000 // no index has the names of events
)

// Actions returns a page of the records below an event's id, newest first, or of the newest ones for 0. next is the id for the
// next page, or 0 if this is the last one. A page can be empty although older ones aren't.
func Actions(ctx context.Context, st store.Store, before int64) (all []Action, next int64, err error) {
	db := st.Tables().Searching()
	find := func(text string, args named.Args) ([]int64, error) {
		return sqldb.Find(ctx, db, "read the records of actions", scan.One[int64], text, args)
	}
	table := db.Name("event")
	bounds, err := find(`SELECT COALESCE(min(id), 0) FROM `+table+` UNION ALL SELECT COALESCE(max(id), 0) FROM `+table, nil)
	if err != nil {
		return nil, 0, err
	}
	before = cmp.Or(before, slices.Max(bounds)+1)
	next = before - eventsPerSearch
	ids, err := find(`SELECT id FROM `+table+` WHERE name = '`+read.ActionEvent+`' AND id >= @from AND id < @before
		ORDER BY id DESC LIMIT @limit`, named.Args{"from": next, "before": before, "limit": shownActions + 1})
	if len(ids) > shownActions {
		ids, next = ids[:shownActions], ids[shownActions-1]
	} else if next <= slices.Min(bounds) {
		next = 0
	}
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
		if did.Cancelled != nil && selection.IsCancelID(record.CorrelationID) {
			did.Undo = record.CorrelationID
		}
		all = append(all, did.Action)
	}
	return all, next, err
}
