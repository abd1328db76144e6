// Package taskrows has the operations with which package backend/asynq reads and changes the rows of
// recorded tasks.
package taskrows

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// Rows has the operations on tasks. A store embeds a Table for all except Move, which is a step of the
// protocol like Retry and Cancel.
type Rows interface {
	// Find returns the ids of the events that can be a task. It reads them by indexes.
	Find(ctx context.Context, search Search) ([]int64, error)
	// List returns the first rows by Entry.At and id. A negative limit is no limit.
	List(ctx context.Context, selection Selection, limit int) ([]Entry, error)
	// Move makes rows Pending, Archived or Deleted if they are still in the selection, and returns
	// their ids. They keep their retries and their last error, and become due in the order of ids.
	// A row stays settled if its first unique key is in use. It loses the second one if that is in use.
	Move(ctx context.Context, from Selection, ids []int64, to State) ([]int64, error)
	// Rewrite replaces the payload and the headers of an event if its delivery is Scheduled.
	Rewrite(ctx context.Context, delivery int64, payload, headers string) (bool, error)
	// FreeKey reports whether no owed row has a second unique key. It first removes the key if expired
	// returns true for its event, and the role may update deliveries.
	FreeKey(ctx context.Context, key string, expired func(headers map[string]string) bool) (bool, error)
	// Cancelled reports whether a row is Deleted. It returns false if the role may not read the history.
	Cancelled(ctx context.Context, id int64) (bool, error)
}

// Selection is the rows of a receiver in one state.
type Selection struct {
	Receiver string
	State    State
}

// Entry is a row in a list.
type Entry struct {
	ID int64
	At time.Time // when it is due, or when it settled
}

// Search selects the Newest events with a label of the id, and the event that is owed with the key.
type Search struct {
	ID        string
	Event     string // the name, or empty for any
	UniqueKey string // the first one, or empty
}

// Newest limits a search for an id that was used many times.
const Newest = 20

// Labels returns the first and the last label that the id can have.
func (s Search) Labels() (first, last string) { return stored.TaskLabels(s.ID) }
