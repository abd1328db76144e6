package ops

import (
	"cmp"
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

// Incoming counts the rows that programs have inserted to fire events from SQL, and that no relay has fired yet.
type Incoming struct {
	Waiting      int64     `json:"waiting"` // rows without an error
	WaitingSince time.Time `json:"waiting_since,omitzero"`
	Failed       int64     `json:"failed"` // rows that cannot be fired
	FailedSince  time.Time `json:"failed_since,omitzero"`
	Error        string    `json:"error,omitempty"` // of the oldest failed row
}

// IncomingFilter selects incoming rows. Fields that are set must all match.
type IncomingFilter struct {
	IDs    []int64 `json:"ids,omitempty"`
	Failed bool    `json:"failed,omitempty"` // only rows that cannot be fired
	After  int64   `json:"-"`                // only larger ids, to read the next page
	Limit  int     `json:"-"`                // 0 is 100 for a list, and all for a change
}

func (f IncomingFilter) forStore() incoming.Filter {
	return incoming.Filter{IDs: f.IDs, Failed: f.Failed, After: f.After, Limit: f.Limit}
}

// IncomingRow is a row that no relay has fired yet.
type IncomingRow struct {
	ID         int64     `json:"id"`
	Name       string    `json:"name"` // of the event
	InsertedAt time.Time `json:"inserted_at"`
	DueAt      time.Time `json:"due_at,omitzero"`   // when its deliveries are due
	Error      string    `json:"error,omitempty"`   // why it cannot be fired
	RetryAt    time.Time `json:"retry_at,omitzero"` // of a row with an error
	Payload    string    `json:"payload,omitempty"` // the first 2,000 bytes, and only if they were asked for
}

// ListIncoming returns a page of incoming rows, oldest first. They have their payloads only if those are asked
// for. next is IncomingFilter.After for the next page, or 0 if this is the last one.
func ListIncoming(
	ctx context.Context, st store.Store, filter IncomingFilter, payload bool,
) (page []IncomingRow, next int64, err error) {
	if err := read.CheckLimit(filter.Limit); err != nil {
		return nil, 0, typed(err)
	}
	limit := cmp.Or(filter.Limit, 100)
	filter.Limit = limit + 1
	rows, err := incoming.TableOf(st).Rows(ctx, filter.forStore())
	if err != nil {
		return nil, 0, err
	}
	if len(rows) > limit {
		rows = rows[:limit]
		next = rows[limit-1].ID
	}
	page = []IncomingRow{} // not null in JSON
	for _, row := range rows {
		shown := IncomingRow{ID: row.ID, Name: row.Name, InsertedAt: row.InsertedAt, Error: row.Error, RetryAt: row.RetryAt}
		shown.DueAt, _ = incoming.TimeOf("due_at", row.DueAt) // a wrong time becomes the error of the row
		if payload {
			shown.Payload = row.Payload
		}
		page = append(page, shown)
	}
	if len(page) == 0 {
		err = read.CheckIncoming(ctx, st, filter.IDs)
	}
	return page, next, typed(err)
}
