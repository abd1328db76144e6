// Package unmatched keeps the events that nobody has received, until a receiver gets them or an operator dismisses them.
//
// An API can be deployed before the worker that receives its new event. Searching for such events afterwards would need
// limits in time and rows, and each limit loses some. So Fire writes a mark for an event that nobody receives, in the
// event's own transaction. The marks have their own table, because batches and the prune wait for any row in delivery.
//
// While a name is new, relays give its marked events to the receivers that turn up, as placeholders. The events of an
// older name only run if an operator replays them, because the team may have done that work in another way.
//
// The table also lists the events that one receiver has missed, which the status reports in the same way.
//
// This file has the rules, and give.go applies them. report.go and cancel.go are for operators, and prune.go for the prune.
package unmatched

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
)

const (
	// NewFor is how long a name is new, from its oldest mark.
	NewFor = 24 * time.Hour
	// openFor is how long after a name's first receiver further ones get its marked events too.
	openFor = time.Hour
)

// Cause says why one receiver has missed an event. The values are stored.
type Cause string

const (
	NoReceiver Cause = ""        // the row is a mark, and doesn't name a receiver
	Removed    Cause = "removed" // its delivery was due, and was cancelled with the receiver
	// Only the migration to format 12 writes these two, for what release 0.14.0 had found.
	Missed    Cause = "missed"    // the program that fired it didn't declare the receiver
	Unordered Cause = "unordered" // the receiver has got it, but without its key
)

// Mark is what Fire writes for an event that nobody receives.
type Mark struct {
	Name, Service string
	// GivenTo are the receivers for a bare "*" that have got it. They don't count, or an audit log would keep every new
	// event from waiting for its real receiver.
	GivenTo Names
}

// Names is a sorted list of receivers.
type Names []string

// Text returns the column given_to.
func (n Names) Text() string {
	if len(n) == 0 {
		return ""
	}
	text, _ := json.Marshal(n) // cannot fail on strings
	return string(text)
}

// read is the inverse of Text.
func (n *Names) read(text string) error {
	if text == "" {
		return nil
	}
	return json.Unmarshal([]byte(text), n)
}

// Hash returns the column given_hash. It leaves room for adding 1.
func (n Names) Hash() int64 {
	if len(n) == 0 {
		return 0
	}
	return 1 + int64(binary.BigEndian.Uint64(stored.TargetDigest(n.Text()))>>2)
}

// Group stands for the rows that only differ in their events and times.
type Group struct {
	Receiver string `dashboard:"show"`
	Cause    Cause  `dashboard:"show"`
	Name     string `dashboard:"show"`
	Service  string `dashboard:"show"`
	GivenTo  Names  `dashboard:"show"`

	Since   time.Time // of its first row
	givenAt time.Time // of that row; zero until it has a receiver that counts
	// NewUntil is when the name stops being new, by its oldest mark in any group. It is zero if the name is known to be old.
	NewUntil time.Time
	// openUntil is when the name's marks stop going to further receivers. It is zero until it has a receiver that counts.
	openUntil time.Time
	now       time.Time // by the database's clock
}

// IsNew reports whether the group's events still run by themselves if a receiver turns up.
func (g Group) IsNew() bool {
	switch {
	case g.Cause != NoReceiver || g.NewUntil.IsZero():
		return false
	case g.openUntil.IsZero():
		return g.now.Before(g.NewUntil)
	}
	return g.givenAt.IsZero() || g.now.Before(g.openUntil) // a mark that has committed late still gets its turn
}

// isReported is false once any receiver has got the events.
func (g Group) isReported() bool { return len(g.GivenTo) == 0 }

// Concerns reports whether a receiver with these names is about to get the group's events, or may have just got them.
func (g Group) Concerns(receivers []Receiver, names []string) bool {
	has := func(name string) bool { return slices.Contains(names, name) }
	return slices.ContainsFunc(g.owed(receivers), func(r Receiver) bool { return has(r.Name) }) ||
		(!g.givenAt.IsZero() && slices.ContainsFunc(g.GivenTo, has))
}

// Receiver is one that gets an event's name now.
type Receiver struct {
	Name     string
	TakesAll bool // only through a bare "*"
	// BackSince is when it came back after a removal, if it has. An operator decides about the events of that gap.
	BackSince time.Time
}

// owed returns those of the name's receivers that have to get the group's events.
func (g Group) owed(receivers []Receiver) []Receiver {
	if !g.IsNew() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(receivers), func(r Receiver) bool {
		return slices.Contains(g.GivenTo, r.Name) || !g.Since.After(r.BackSince)
	})
}

// Compare completes the groups that Statement has read, with what the other groups of each name show.
func Compare(groups []Group) []Group {
	type times struct{ newUntil, openUntil time.Time }
	byName := map[[2]string]times{}
	for _, g := range groups {
		if key := [2]string{g.Name, g.Service}; g.Cause == NoReceiver {
			byName[key] = times{clock.EarliestSet(byName[key].newUntil, g.NewUntil), clock.EarliestSet(byName[key].openUntil, g.openUntil)}
		}
	}
	for i, g := range groups {
		of := byName[[2]string{g.Name, g.Service}]
		groups[i].NewUntil, groups[i].openUntil = of.newUntil, of.openUntil
	}
	return groups
}
