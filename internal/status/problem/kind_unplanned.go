package problem

import (
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
)

const Unplanned Kind = "unplanned"

var unplannedKind = definition{
	Kind: Unplanned,
	Meaning: "A running relay hasn't created a receiver's deliveries for an event, for example because a key or targets " +
		"function fails, or such an event has lost its place in the order.",
	Reporters: []reporter{unplanned},
	Unless:    allWritesRefused,
	Remedy:    forReceiver("Nothing is lost, and the relay keeps trying. To list what is waiting:", listPending),
	Links:     showDeliveries,
}

// unplanned finds events that a running relay does not plan for its subscriber. The deliveries of other events can
// go on.
func unplanned(s *read.State) (found []Finding) {
	for _, r := range s.Receivers {
		started := s.PlannedSince(r.Key)
		if r.UnplannedSince.IsZero() || started.IsZero() {
			continue
		}
		rows := placeholdersOf(s, r.Key)
		lostPlace := rows.SetAside > 0 && r.IsOrdered()
		waited := s.Age(clock.Latest(started, r.UnplannedSince)) // not the time in which it was down
		if waited < read.GraceTime && !lostPlace {
			continue
		}
		events := Finding{
			Kind: Unplanned, Since: r.UnplannedSince, Deliveries: r.Unplanned, Stalled: true,
			What: fmt.Sprintf("the relay of %s hasn't created the deliveries for %s, the oldest from %s", r.Key,
				words.Count(r.Unplanned, "event", "events"), s.Clock(r.UnplannedSince)),
			Details: []string{"The relay can't keep up, or is waiting for a lock."},
		}
		if r.PlanError != "" {
			events.Details[0] = phrase.Brief(r.PlanError)
		}
		if rows.Blocking != 0 && r.IsOrdered() {
			events.Details[0] = fmt.Sprintf("All keys are waiting for delivery %d: %s", rows.Blocking, phrase.Brief(rows.Error))
			events.Remedy = do("Fix the cause, or skip that event:", command.Cancel(rows.Blocking))
		} else if lostPlace {
			events.What += "; later events are overtaking " + words.Count(rows.SetAside, "event", "events")
		}
		found = append(found, about(r, events))
	}
	return found
}

// placeholdersOf combines the names of a subscriber. It takes the one with the first blocking placeholder.
func placeholdersOf(s *read.State, receiver string) (combined subscription.Placeholders) {
	for _, one := range s.Subscriptions {
		if s.Renames.Current(one.Receiver) != receiver {
			continue
		}
		if one.Blocking != 0 && (combined.Blocking == 0 || one.Blocking < combined.Blocking) {
			combined.Blocking, combined.Error = one.Blocking, one.Error
		}
		combined.SetAside = max(combined.SetAside, one.SetAside)
	}
	return combined
}

func listPending(receiver string) string { return listOf(waybill.Pending, receiver).String() }
