package ops

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/text/words"
)

// findAbsentSubscribers finds work that waits while the programs of subscribers are down. Other programs need not
// declare a subscriber, so findUnserved would give the wrong cause.
func (r *Report) findAbsentSubscribers() {
	waiting := r.affected(problem.NoRelay, func(receiver *Receiver) bool {
		unplanned := receiver.Unplanned > 0 && r.At.Sub(receiver.unplannedSince) >= restartTime && !r.paused(receiver)
		planned := receiver.Subscribed && (r.waitsFor(receiver, restartTime) || r.owes(receiver, graceTime))
		return (unplanned || planned) && r.unserved(receiver, relayRole) != ""
	})
	if len(waiting) == 0 {
		return
	}
	since, deliveries, _ := r.waitSinceDue(waiting...)
	for _, receiver := range waiting {
		since = clock.EarliestSet(since, receiver.unplannedSince)
	}
	keys := keysOf(waiting)
	r.add(problem.Finding{
		Kind: problem.NoRelay, Receivers: keys, Since: since, Deliveries: deliveries,
		What: noRelayFor(keys...) + ": " + r.waitText(since, deliveries),
		Remedy: problem.Remedy{
			Advice:  "nothing is lost: start a relay in the subscriber's program; this lists the subscriptions:",
			Command: command.Subscriptions,
		},
	})
}

func noRelayFor(subscribers ...string) string {
	if len(subscribers) == 1 {
		return "no relay runs for the subscriber " + subscribers[0]
	}
	return "no relay runs for the subscribers " + names(subscribers)
}

// findUnplanned finds events that a running relay does not plan for its subscriber. It leaves the receiver to
// the other rules, because the deliveries of other events go on.
func (r *Report) findUnplanned() {
	for _, receiver := range r.Receivers {
		started := r.plannedSince(receiver.Key)
		if receiver.Unplanned == 0 || started.IsZero() {
			continue
		}
		waited := r.At.Sub(clock.Latest(started, receiver.unplannedSince)) // not the time in which it was down
		if waited < graceTime {
			continue
		}
		cause := "its relay does not keep up, cannot use the rows, or declares the receiver without Subscribe"
		if receiver.planError != "" {
			cause = Brief(receiver.planError)
		}
		receiver.DoneIn = 0
		r.addFor(receiver, problem.Finding{
			Kind: problem.Unplanned, Since: receiver.unplannedSince, Deliveries: receiver.Unplanned,
			What: fmt.Sprintf("the relay of the subscriber %s has not planned %s, the oldest since %s", receiver.Key,
				words.Count(receiver.Unplanned, "event", "events"), r.clock(receiver.unplannedSince)),
			Details: []string{cause},
		})
	}
}

// findAbandoned finds subscriptions that an operator has probably forgotten. Their events are never deleted.
func (r *Report) findAbandoned() {
	for _, s := range r.subscriptions {
		if r.At.Sub(s.ServedAt) < recentTime {
			continue
		}
		r.add(problem.Finding{
			Kind: problem.Abandoned, Receivers: []string{s.Receiver}, Since: s.ServedAt, Deliveries: s.Unplanned,
			What: fmt.Sprintf("no process has served the subscription of %s since %s, and %s for it",
				s.Receiver, r.clock(s.ServedAt), words.Count(s.Unplanned, "event is kept", "events are kept")),
		})
	}
}
