package owners

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// RemovedKind is the fact that a receiver has been removed. The value is a Removal. It stays when the receiver comes back,
// which is why waybill.Registry.Remove only acts once.
const RemovedKind declared.Kind = "removed"

// Removal describes the last removal of a receiver.
type Removal struct {
	At time.Time `json:"at"`
	// DueBefore is the time before which cancelled work must have been due to be reported. It is zero if none is.
	DueBefore time.Time `json:"due_before,omitzero"`
	// The gap is made of the events that the receiver didn't get. A replay has to begin at GapSince.
	GapSince time.Time `json:"gap_since"`
	GapAfter int64     `json:"gap_after"` // the newest event at the removal
	HadWork  bool      `json:"had_work,omitempty"`
	Earlier  *Removal  `json:"earlier,omitempty"` // the removal before, if its gap was still open and has become part of this one

	Back   time.Time `json:"back,omitzero"`     // when a relay or worker found it declared again
	HasGap bool      `json:"has_gap,omitempty"` // since then, until an operator replays or dismisses it
}

// Removal returns the last removal of a receiver, and its fact.
func (r *Records) Removal(name string) (removal Removal, fact declared.Fact, found bool) {
	fact, found = r.Fact(RemovedKind, name)
	return removal, fact, found && json.Unmarshal([]byte(fact.Value), &removal) == nil
}

// BackSince returns when a receiver last came back after a removal, under any of its names, or zero if it never has.
func (r *Records) BackSince(name string, now time.Time) (back time.Time) {
	for _, one := range append(r.Linked(name), name) {
		if removal, _, found := r.Removal(one); found && (one == name || !r.IsRemoved(one)) {
			back = clock.Latest(back, cmp.Or(removal.Back, now))
		}
	}
	return back
}

// GapName returns the name under which a receiver's gap is recorded. That is a former name if the receiver has been renamed
// since its removal, and otherwise the current one.
func (r *Records) GapName(current string) string {
	formers := r.Linked(current)
	if _, _, wasRemoved := r.Removal(current); !wasRemoved && slices.ContainsFunc(formers, r.HasGap) {
		return formers[slices.IndexFunc(formers, r.HasGap)]
	}
	return current
}

// IsOrdered reports whether a receiver is ordered. It checks all of its names, because a former name's record may not say so.
func (r *Records) IsOrdered(name string) bool {
	return slices.ContainsFunc(append(r.Linked(name), name), func(one string) bool { return r.Receiver(one) != nil && r.Receiver(one).Ordered })
}

// HasGap reports whether a receiver is back after a removal, and an operator has yet to decide about what it has missed.
func (r *Records) HasGap(name string) bool {
	removal, _, found := r.Removal(name)
	return found && !r.IsRemoved(name) && (removal.HasGap || removal.Back.IsZero()) // release 0.15.0 doesn't note its return
}

// IsRemoved reports whether a receiver has been removed, and no relay or worker has declared it since.
func (r *Records) IsRemoved(name string) bool {
	_, found := r.Fact(RemovedKind, name)
	return found && (r.Receiver(name) == nil || r.Receiver(name).Lane == "")
}
