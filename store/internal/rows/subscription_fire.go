package rows

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
)

// Subscribers is the table of subscriptions as Fire has last read it. The zero value is the empty table.
//
// Each Fire must know the subscriptions of this moment, without a further round trip. A statement that matches their
// patterns would cost more with each of them, and would repeat the rule of patterns in SQL. So a store keeps the table
// in memory, and Fire's statement only compares Revision. If that differs, Fire reads the table again.
type Subscribers struct {
	Revision int64 // the sum of those of all rows
	active   []Subscription
}

// NewSubscribers takes all rows of the table.
func NewSubscribers(all []Subscription) *Subscribers {
	s := &Subscribers{}
	for _, row := range all {
		s.Revision += row.revision
		if !row.ended {
			s.active = append(s.active, row)
		}
	}
	return s
}

// Note is a row that Fire writes for a subscriber: see stored.NotePrefix.
type Note struct {
	waybill.PlannedDelivery
	Lane string // of the subscriber
}

// Notes returns a note for each subscriber of an event, unless the registry has planned its deliveries. With
// hint.Hints.NoteOrdered, notes also replace some of those. The result rest is then a copy of the plan without them.
func (s *Subscribers) Notes(
	reg *waybill.Registry, plan *waybill.Plan, noteOrdered bool,
) (notes []Note, rest *waybill.Plan) {
	if !canHaveNotes(plan) {
		return nil, plan
	}
	for _, row := range s.active {
		if !row.includes(plan.Event.Name) {
			continue
		}
		if declared := reg.Receiver(row.receiver); receives(declared, plan.Event.Name) {
			if !noteOrdered || !declared.Subscribe || !flow.Declared(declared).Ordered {
				continue
			}
			plan = without(plan, declared.Key)
		}
		delivery := waybill.PlannedDelivery{Receiver: stored.NoteReceiver(row.receiver), MaxAttempts: noteAttempts}
		notes = append(notes, Note{delivery, row.lane})
	}
	return notes, plan
}

func without(plan *waybill.Plan, receiver string) *waybill.Plan {
	rest := *plan
	rest.Deliveries = slices.DeleteFunc(slices.Clone(plan.Deliveries), func(d waybill.PlannedDelivery) bool {
		return d.Receiver == receiver
	})
	return &rest
}

// noteAttempts is the most that a receiver can have. A note never fails for good.
const noteAttempts = 1_000_000

// CanHaveNotes reports whether Fire needs the subscriptions.
func CanHaveNotes(plans []*waybill.Plan) bool { return slices.ContainsFunc(plans, canHaveNotes) }

func canHaveNotes(plan *waybill.Plan) bool {
	return plan.Suppressed == "" && stored.Subscribable(plan.Event.Name)
}

// receives reports whether a receiver is declared for an event, in any version.
func receives(receiver *waybill.Receiver, event string) bool {
	return receiver != nil && receiver.Accepts(&waybill.Event{Name: event}) == nil
}
