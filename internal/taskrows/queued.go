package taskrows

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Queued is a task that a relay has claimed. Its event has at least ID, UID, Payload and Headers.
type Queued struct {
	Attempts int
	Event    *waybill.Event
}

// QueuedReader reads the tasks of a claim with one statement.
type QueuedReader interface {
	// ReadQueued returns the tasks by their delivery ids. It returns none if their payloads are too
	// large for one answer.
	ReadQueued(ctx context.Context, ids []int64) (map[int64]Queued, error)
}

// QueuedReaderOf returns nil if the store has none, or if the program wraps it, because a wrapper
// can change events.
func QueuedReaderOf(st store.Store) QueuedReader {
	reader, _ := store.Embedded[store.Store](st).(QueuedReader)
	return reader
}
