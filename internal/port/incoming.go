package port

import (
	"context"
	"time"
)

// Incoming has the rows that programs insert to fire events from SQL. Old tables have no such rows.
type Incoming interface {
	// IncomingState counts the rows. It stays quick beside a large backlog.
	IncomingState(ctx context.Context) (IncomingState, error)
	// IncomingRows returns rows, oldest first.
	IncomingRows(ctx context.Context, filter IncomingFilter) ([]IncomingRow, error)
	// RetryIncoming makes relays try failed rows again now, and returns how many.
	RetryIncoming(ctx context.Context, filter IncomingFilter) (int, error)
	// DeleteIncoming deletes rows that no relay is firing, and returns how many.
	DeleteIncoming(ctx context.Context, filter IncomingFilter) (int, error)
}

// IncomingState describes the rows that are not fired yet.
type IncomingState struct {
	Waiting      int64     // rows without an error
	WaitingSince time.Time // when the oldest of them was inserted
	Failed       int64
	FailedSince  time.Time
	Error        string // of the oldest failed row
}

// IncomingFilter selects rows. The zero value selects all.
type IncomingFilter struct {
	IDs    []int64
	After  int64 // only larger ids, to read the next page
	Failed bool  // only rows with an error
	Limit  int   // as in store.Filter
}

// IncomingRow is a row that is not fired yet.
type IncomingRow struct {
	ID         int64
	Name       string
	Payload    string // cut to 2,000 bytes
	Headers    string // as it was inserted, cut like Payload
	InsertedAt time.Time
	Error      string    // why it could not be fired, or empty
	RetryAt    time.Time // zero without an error
}

func (foreign) IncomingState(context.Context) (IncomingState, error) { return IncomingState{}, nil }

func (foreign) IncomingRows(context.Context, IncomingFilter) ([]IncomingRow, error) { return nil, nil }

func (foreign) RetryIncoming(context.Context, IncomingFilter) (int, error) { return 0, nil }

func (foreign) DeleteIncoming(context.Context, IncomingFilter) (int, error) { return 0, nil }
