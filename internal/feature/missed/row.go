package missed

import (
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// Kind says what is wrong with an event. The values are stored, and are also the kinds of the problems.
type Kind string

const (
	Missed       Kind = "missed"        // it gave the receiver no delivery
	MissedPruned Kind = "missed_pruned" // the same, and it cannot be replayed; stored as Missed
	Unordered    Kind = "unordered"     // it gave an ordered receiver a delivery without a key

	// These two concern no receiver, so their rows have none. Each delivery of the event repairs such a miss.
	Unmatched Kind = "unmatched" // it came from an incoming row, and no receiver matches its name
	Expected  Kind = "expected"  // the same, and its name needs no receiver; one row for a name, and no problem
)

// MaxUnconfirmed is the number of a receiver's misses after which prunes record no more, until its relay runs again.
const MaxUnconfirmed = 1000

// Watch says how far events are checked for one name or pattern of a receiver.
type Watch struct {
	Receiver string   `json:"receiver"`
	Kind     Kind     `json:"kind"`
	Event    string   `json:"event"`
	Names    []string `json:"names"` // the receiver's current and former ones
	Checked  int64    `json:"-"`     // the events up to this id
}

// Matches reports whether the watch is for events with a name.
func (w Watch) Matches(event string) bool { return w.Event == event || stored.Matches(w.Event, event) }

// Firing describes the end of the table of events.
type Firing struct {
	Newest int64    // the last id that was drawn, or 0
	Open   []string // transactions that have drawn an id; they were read after Newest
}

// Prepared is in Firing.Open for a transaction of a two-phase commit. It can have had any name before.
const Prepared = "prepared"

// Check selects the events with ids above After, up to Until.
type Check struct {
	Watches      []Watch
	After, Until int64
	Only         func(event string) bool // optional: limits the watches to some names of events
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
