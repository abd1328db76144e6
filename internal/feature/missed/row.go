package missed

import (
	"time"
)

// Kind says what is wrong with an event. The values are stored, and are also the kinds of the problems.
type Kind string

const (
	Missed       Kind = "missed"        // it gave the receiver no delivery
	MissedPruned Kind = "missed_pruned" // the same, and it cannot be replayed; stored as Missed
	Unordered    Kind = "unordered"     // it gave an ordered receiver a delivery without a key

	// These two concern no receiver, so their rows have none. Each delivery of the event repairs such a miss.
	Unmatched Kind = "unmatched" // no receiver matches its name
	Expected  Kind = "expected"  // the same, and its name needs no receiver; one row for a name, and no problem
)

// MaxUnconfirmed is the number of a receiver's misses after which prunes have recorded no more.
const MaxUnconfirmed = 1000

// Watch has the names of a receiver at the time when its misses were recorded.
type Watch struct {
	Receiver string
	Names    []string // the current and former ones
}

// Dismissal selects misses of a receiver.
type Dismissal struct {
	Receiver string
	Names    []string // as in Read
	Kind     Kind
	After    int64     // only events with larger ids
	Until    time.Time // only events that were fired until then
	Event    string    // optional: only events with this name
	Always   bool      // makes that name Expected
	DryRun   bool
}

// Miss is one event that is wrong for one receiver.
type Miss struct {
	Receiver   string `dashboard:"show"`
	Kind       Kind   `dashboard:"show"`
	EventID    int64
	Event      string `dashboard:"show"`
	RecordedAt time.Time
	Pruned     bool // the event or its payload is deleted; only Read sets it
}
