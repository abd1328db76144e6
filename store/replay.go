package store

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
)

// ReplayOptions change what Store.Replay does. Applications use ops.ReplayAll.
type ReplayOptions struct {
	NewTargets bool // also add the missing targets of events that the receiver has a delivery of
	Reopen     bool // also make settled deliveries of the current targets owed again; includes NewTargets
	Early      bool // make scheduled deliveries due now
	DryRun     bool // the caller rolls back, so the store may omit writes

	Services []string // optional: leaves out the events that other services than these have fired

	Registry *waybill.Registry // optional: has the receiver, in place of the store's

	Choose  func(ReplayedDelivery) bool // optional: reports whether to add or reopen a delivery
	Changed func(ReplayedDelivery)      // optional: called for each one that was added or reopened
}

// ReplayedDelivery is a delivery that a replay adds or reopens.
type ReplayedDelivery struct {
	Event     int64
	Target    string
	SettledAt time.Time // zero if it is added
}

// SkippedError is what Replay returns together with the number of deliveries that it has created.
// The Targets function of the receiver failed for these events.
type SkippedError struct {
	Events []int64 // at least one
	Err    error   // of the first one
}

func (e *SkippedError) Error() string {
	if len(e.Events) == 1 {
		return fmt.Sprintf("event %d is skipped: %v", e.Events[0], e.Err)
	}
	return fmt.Sprintf("%d events are skipped, the first is %d: %v", len(e.Events), e.Events[0], e.Err)
}

func (e *SkippedError) Unwrap() error { return e.Err }

// Add adds an event.
func (e *SkippedError) Add(event int64, err error) {
	if len(e.Events) == 0 {
		e.Err = err
	}
	e.Events = append(e.Events, event)
}

// OrNil returns nil if no event was skipped.
func (e *SkippedError) OrNil() error {
	if len(e.Events) == 0 {
		return nil
	}
	return e
}
