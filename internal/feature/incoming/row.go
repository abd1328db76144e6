package incoming

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/feature/subscription"
)

// Request asks for the next rows to fire.
type Request struct {
	Retry  bool    // failed rows that are due, instead of rows without an error
	Except []int64 // ids
	Limit  int
}

// RawBatch has rows in the order in which they must be fired.
type RawBatch struct {
	Rows        []RawRow
	Full        bool // it has reached the limit of rows or bytes
	Subscribers *subscription.Subscribers
}

// MaxSize limits the values of one row, in bytes. Firing needs up to eight times as much memory.
const MaxSize = 16 << 20

// TooLarge is the format of the error for a larger row. It takes the size, in Go and in SQL.
const TooLarge = "the row has %d bytes, and the limit is 16 MiB: store the data elsewhere, and insert only its id"

// RawRow is a row as its producer wrote it. The values are unchecked text, so that a wrong one cannot
// fail the read of its batch. NULL is empty.
type RawRow struct {
	ID int64

	Name, Version, Headers, DedupeKey, CorrelationID, OccurredAt, DueAt, InsertedAt string

	Payload []byte // not a string, which would cost two more copies

	Duplicate bool  // an event with its name has its dedupe key
	Size      int64 // above MaxSize, the texts are empty
}

// State describes the rows that are not fired yet.
type State struct {
	Waiting      int64     // rows without an error
	WaitingSince time.Time // when the oldest of them was inserted
	Failed       int64
	FailedSince  time.Time
	Error        string `dashboard:"hide"` // of the oldest failed row
}

// Filter selects rows. The zero value selects all.
type Filter struct {
	IDs    []int64
	After  int64 // only larger ids, to read the next page
	Failed bool  // only rows with an error
	Limit  int   // as in store.Filter
}

// Row is a row that is not fired yet.
type Row struct {
	ID         int64
	Name       string `dashboard:"show"`
	Payload    string `dashboard:"hide"` // cut to 2,000 bytes
	Headers    string `dashboard:"hide"` // as it was inserted, cut like Payload
	DueAt      string `dashboard:"show"` // as it was inserted, cut like Payload
	InsertedAt time.Time
	Error      string    `dashboard:"hide"` // why it could not be fired, or empty
	RetryAt    time.Time // zero without an error
}

// rawText reads text or bytes as they are. NULL is empty.
type rawText struct{ into *string }

func (t rawText) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		*t.into = ""
	case []byte:
		*t.into = string(value)
	default:
		*t.into = fmt.Sprint(value)
	}
	return nil
}
