package port

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/stored"
)

// Misses records the events for which a receiver got no delivery. Package internal/engine/missed explains how.
type Misses interface {
	// MissTables returns nil if the tables are too old.
	MissTables(ctx context.Context) (MissTables, error)
}

// MissTables are the tables watch and missed.
type MissTables interface {
	// Watches returns all.
	Watches(ctx context.Context) ([]Watch, error)
	// AddWatches adds watches that have checked the events up to an id. One that exists gets only the Names.
	AddWatches(ctx context.Context, watches []Watch, checked int64) error
	RemoveWatches(ctx context.Context, watches []Watch) error
	// Firing returns the newest event, and the transactions that can still commit an older one.
	Firing(ctx context.Context) (Firing, error)
	// Check records the misses among a limited number of events, and returns the last id that it has covered.
	Check(ctx context.Context, check Check) (last int64, err error)
	// Advance sets Checked of watches that all have the same one. It leaves those that another relay has
	// advanced, and reports whether there were none.
	Advance(ctx context.Context, watches []Watch, checked int64) (all bool, err error)
	// RecordUnmatched records events as Unmatched, unless their names are Expected. It returns the name of each.
	RecordUnmatched(ctx context.Context, events []int64) (names []string, err error)

	// Receivers returns the names under which misses are recorded.
	Receivers(ctx context.Context) ([]string, error)
	// Confirm makes Read return the misses that a prune has recorded for these receivers.
	Confirm(ctx context.Context, receivers []string) error
	// Read returns the oldest n and the newest n misses of each kind. It leaves out a missed event that
	// has a delivery under one of the receiver's names by now.
	Read(ctx context.Context, receiver string, names []string, n int) ([]Miss, error)
	// Clear looks at up to 1,000 misses after an event, and deletes those that Read leaves out. next is
	// the event after which to continue, or 0 at the end.
	Clear(ctx context.Context, receiver string, names []string, after int64) (next int64, err error)
	// Dismiss deletes up to 1,000 of the misses that Read can return. It returns their events in order.
	Dismiss(ctx context.Context, dismissal Dismissal) ([]int64, error)
}

// MissKind says what is wrong with an event. The values are stored, and are also the kinds of the problems.
type MissKind string

const (
	Missed       MissKind = "missed"        // it gave the receiver no delivery
	MissedPruned MissKind = "missed_pruned" // the same, and it cannot be replayed; stored as Missed
	Unordered    MissKind = "unordered"     // it gave an ordered receiver a delivery without a key

	// These two concern no receiver, so their rows have none. Each delivery of the event repairs such a miss.
	Unmatched MissKind = "unmatched" // it came from an incoming row, and no receiver matches its name
	Expected  MissKind = "expected"  // the same, and its name needs no receiver; one row for a name, and no problem
)

// MaxUnconfirmed is the number of a receiver's misses after which prunes record no more, until its relay runs again.
const MaxUnconfirmed = 1000

// Watch says how far events are checked for one name or pattern of a receiver.
type Watch struct {
	Receiver string   `json:"receiver"`
	Kind     MissKind `json:"kind"`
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
	Kind     MissKind
	After    int64     // only events with larger ids
	Until    time.Time // only events that were fired until then
	Event    string    // optional: only events with this name
	Always   bool      // makes that name Expected
	DryRun   bool
}

// Miss is one event that is wrong for one receiver.
type Miss struct {
	Receiver   string
	Kind       MissKind
	EventID    int64
	Event      string
	RecordedAt time.Time
	Pruned     bool // the event or its payload is deleted; only Read sets it
}

func (foreign) MissTables(context.Context) (MissTables, error) { return nil, nil }
