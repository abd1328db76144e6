package find

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// absentSubscribers finds work that waits while the programs of subscribers are down. Other programs need not
// declare a subscriber, so unserved would give the wrong cause.
func absentSubscribers(s *read.State, open []*read.Receiver) []problem.Finding {
	waiting := read.Where(open, func(r *read.Receiver) bool {
		unplanned := s.IsOlder(r.UnplannedSince, read.RestartTime) && !r.IsPaused()
		planned := r.Subscribed && (s.WaitsFor(r, read.RestartTime) || s.Owes(r, read.GraceTime))
		return (unplanned || planned) && s.Unserved(r.Key, read.Relay) != ""
	})
	if len(waiting) == 0 {
		return nil
	}
	since, deliveries, _ := waitSinceDue(s, waiting...)
	for _, r := range waiting {
		since = clock.EarliestSet(since, r.UnplannedSince)
	}
	keys := read.KeysOf(waiting)
	return []problem.Finding{{
		Kind: problem.NoRelay, Receivers: keys, Explains: keys, Since: since, Deliveries: deliveries,
		What: phrase.NoRelayFor(keys...) + ": " + waitText(s, since, deliveries),
		Remedy: problem.Remedy{
			Advice:  "nothing is lost: start a relay in the subscriber's program; this lists the subscriptions:",
			Command: command.Subscriptions,
		},
	}}
}

// unplanned finds events that a running relay does not plan for its subscriber. The deliveries of other events can
// go on.
func unplanned(s *read.State) (found []problem.Finding) {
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
		events := problem.Finding{
			Kind: problem.Unplanned, Since: r.UnplannedSince, Deliveries: r.Unplanned, Stalled: true,
			What: fmt.Sprintf("the relay of the subscriber %s has not planned %s, the oldest since %s", r.Key,
				words.Count(r.Unplanned, "event", "events"), s.Clock(r.UnplannedSince)),
			Details: []string{"its relay does not keep up, waits for a lock, or declares the receiver without Subscribe"},
		}
		if r.PlanError != "" {
			events.Details[0] = phrase.Brief(r.PlanError)
		}
		if rows.Blocking != 0 && r.IsOrdered() {
			events.Details[0] = fmt.Sprintf("all keys wait for delivery %d: %s", rows.Blocking, phrase.Brief(rows.Error))
			events.Remedy = problem.Remedy{
				Advice: "remove the cause, or continue without that event:", Command: command.Cancel(rows.Blocking),
			}
		} else if lostPlace {
			events.What += ", and later events pass " + words.Count(rows.SetAside, "event", "events")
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

// abandoned finds subscriptions that an operator has probably forgotten. Their events are never deleted.
func abandoned(s *read.State) (found []problem.Finding) {
	for _, one := range s.Subscriptions {
		if s.Age(one.ServedAt) < read.RecentTime {
			continue
		}
		found = append(found, problem.Finding{
			Kind: problem.Abandoned, Receivers: []string{one.Receiver}, Since: one.ServedAt, Deliveries: one.Unplanned,
			What: fmt.Sprintf("no process has served the subscription of %s since %s, and %s for it",
				one.Receiver, s.Clock(one.ServedAt), words.Count(one.Unplanned, "event is kept", "events are kept")),
		})
	}
	return found
}
