package store

import (
	"cmp"
	"maps"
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
	// Keep is for the events of any service that isn't in Keeps, where "" stands for the events without one. A time of
	// 100 years or more keeps them all, even those with their own retention.
	Keep  time.Duration
	Keeps map[string]time.Duration
	// KeepFailures also keeps an event for as long as one of its deliveries is failed, and has no delivered failure event.
	// That doesn't apply to events with their own retention, or to those of the Declared services.
	KeepFailures bool
	Declared     []string
	// Chosen says that an operator has given these times. Otherwise KeepFailures also keeps the events of a new name that are
	// waiting for their first receiver.
	Chosen bool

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

// KeepOf returns the time for the events of a service.
func (p PruneRequest) KeepOf(service string) time.Duration { return cmp.Or(p.Keeps[service], p.Keep) }

// KeepsFailuresOf reports whether KeepFailures applies to a service.
func (p PruneRequest) KeepsFailuresOf(service string) bool {
	return p.KeepFailures && !slices.Contains(p.Declared, service)
}

// Check refuses what would delete everything by mistake.
func (p PruneRequest) Check() error {
	if shortest := slices.Min(append(slices.Collect(maps.Values(p.Keeps)), p.Keep)); shortest <= 0 {
		return input.Errorf("prune what settled %s ago: say how long to keep it", shortest)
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
	Failed   int64 `json:"failed"`   // those of the events that have a failed delivery
	Payloads int64 `json:"payloads"` // of events that stay
	Next     int64 `json:"-"`        // After for the next batch; 0 if no old event is left
}
