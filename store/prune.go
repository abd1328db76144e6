package store

import (
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/input"
)

// PruneRequest asks to delete old events together with their history.
//
// An event goes if its last delivery settled before Keep, or if it never had one. With an own
// Keep it stays longer, or loses its payload earlier unless one of its deliveries has failed.
// With a waybill.Deletion it goes whole at that time. Owed events always stay, and so do the members
// of an open batch. Locked events are left for the next time. Batches that ended before Keep go too.
type PruneRequest struct {
	Keep  time.Duration
	After int64 // only events with larger ids
	Limit int   // how many events to look at; defaults to 1000, and a store may look at fewer
	// Rows limits the events, attempts and payloads that the batch deletes. A larger event takes
	// several batches, and replays skip it after the first. The default depends on the store.
	Rows int
	// At is the time at which events must have been due. Defaults to now.
	At time.Time
	// DryRun only counts. Callers roll back too, because a store may ignore it.
	DryRun bool
}

// Check refuses what would delete everything by mistake.
func (p PruneRequest) Check() error {
	if p.Keep <= 0 {
		return input.Errorf("prune what settled %s ago: say how long to keep it", p.Keep)
	}
	if p.Rows < 0 || p.Rows > math.MaxInt32 {
		return input.Errorf("prune in batches of %d rows: use 1 to %d", p.Rows, math.MaxInt32)
	}
	return nil
}

// Pruned is what a prune deleted.
type Pruned struct {
	Events   int64 `json:"events"`
	Attempts int64 `json:"attempts"` // rows of the history
	Payloads int64 `json:"payloads"` // of events that stay
	Next     int64 `json:"-"`        // After for the next batch; 0 if no old event is left
}

// OldEvent is plumbing for stores: an event that a prune may delete. A store reads the oldest events, and also the
// oldest ones for each Keep that events have set. Each of these lists has at most the limit of the request.
type OldEvent struct {
	ID   int64
	Keep int64 // its own in seconds, or 0 for that of the request
	Old  bool  // for this keep
	Last bool  // the events after it are not old
}

// Choose returns the ids of old events in order, at most the limit. next is the last event that
// the prune looks at, or 0 if no more are old.
func (p PruneRequest) Choose(events []OldEvent) (ids []int64, next int64) {
	next = math.MaxInt64
	seen := map[int64]int{} // events by keep
	for _, event := range events {
		if seen[event.Keep]++; seen[event.Keep] == p.Limit && !event.Last {
			next = min(next, event.ID)
		}
		if event.Old {
			ids = append(ids, event.ID)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > p.Limit {
		next = min(next, ids[p.Limit-1])
	}
	ids = slices.DeleteFunc(ids, func(id int64) bool { return id > next })
	if next == math.MaxInt64 {
		next = 0
	}
	return ids, next
}
