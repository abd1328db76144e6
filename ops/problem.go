package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

const (
	// restartTime is how long deliveries may wait without a process. Its heartbeats count for
	// another half a minute after its end.
	restartTime = 30 * time.Second
	// graceTime is how long attempts may fail, or receivers be undeclared, before it is a problem. A
	// deployment and a restarted destination are faster.
	graceTime = 2 * time.Minute
	// lateAfter is how long due deliveries may wait, unless they will be done within doneSoon.
	lateAfter = 5 * time.Minute
	doneSoon  = 30 * time.Minute
	// persistentAfter is how long single deliveries may fail while others arrive. By default that
	// is nine attempts.
	persistentAfter = 10 * time.Minute
	// deploymentTime is the longest time in which releases may differ.
	deploymentTime = 10 * time.Minute
	// recentTime is how long failed deliveries and an operator's pause count as new.
	recentTime = 24 * time.Hour
)

// Problem is something that an operator should look at. Kind is a word such as no_relay, failing or late.
// docs/operate/problems.md lists all kinds, the most urgent first.
//
// A receiver is in one problem only, because one cause must not look like several. Only
// flow_ignored, clock, blocked, failed, unplanned, abandoned and the kinds about missed events can come
// beside another one.
type Problem struct {
	Kind       string    `json:"kind"`
	Receiver   string    `json:"receiver,omitempty"` // empty if it concerns several
	Lane       string    `json:"lane,omitempty"`     // empty if it concerns several
	Since      time.Time `json:"since,omitzero"`
	Text       string    `json:"text"`                  // what is wrong, in up to three lines
	Fix        string    `json:"fix"`                   // the command that helps
	Deliveries int64     `json:"deliveries"`            // how many wait or failed because of it
	RetryNow   bool      `json:"-"`                     // Fix ends the wait of pending deliveries
	Delivery   int64     `json:"delivery_id,omitempty"` // the failed one, if only one key is blocked
	Target     string    `json:"target,omitempty"`      // the key that is paused
}

// finder adds the problems of one cause to a report. Package problem has the table of their kinds.
type finder func(*Report, context.Context, store.Store) error

// finders run in this order. It is not the order of urgency: a receiver belongs to the first problem that
// explains its state, so a known cause must come before a general rule such as findStuck.
var finders = []finder{
	withoutStore((*Report).findNoStandby),
	withoutStore((*Report).findRowSecurity),
	withoutStore((*Report).findQueueDown),
	withoutStore((*Report).findAbsentSubscribers),
	withoutStore((*Report).findUnserved),
	withoutStore((*Report).findCrashing),
	withoutStore((*Report).findOldRelays),
	withoutStore((*Report).findIgnoredFlows),
	withoutStore((*Report).findSlotsHeld),
	withoutStore((*Report).findFailing),
	withoutStore((*Report).findThrottled),
	(*Report).findStuck,
	withoutStore((*Report).findLostMessages),
	withoutStore((*Report).findLate),
	withoutStore((*Report).findFallback),
	withoutStore((*Report).findRefusals),
	withoutStore((*Report).findLimited),
	(*Report).findBlocked,
	withoutStore((*Report).findFailed),
	(*Report).findShortLeases,
	withoutStore((*Report).findOldPauses),
	withoutStore((*Report).findKeyPauses),
	(*Report).findUnsubscribed,
	withoutStore((*Report).findDifferentReceivers),
	withoutStore((*Report).findForeignMessages),
	withoutStore((*Report).findPolling),
	withoutStore((*Report).findOldTransaction),
	withoutStore((*Report).findLateIncoming),
	withoutStore((*Report).findFailedIncoming),
	withoutStore((*Report).findUnplanned),
	withoutStore((*Report).findAbandoned),
	withoutStore((*Report).findStoppedSchedules),
	(*Report).findFiredAhead,
	(*Report).findMissed,
	(*Report).findQuiet,
}

// withoutStore is for a finder that needs only what the report has.
func withoutStore(find func(*Report)) finder {
	return func(r *Report, _ context.Context, _ store.Store) error {
		find(r)
		return nil
	}
}

// findProblems sets the problems of a report, the most urgent first.
func (r *Report) findProblems(ctx context.Context, st store.Store) error {
	if err := r.readRetries(ctx, st); err != nil {
		return err
	}
	for _, find := range finders {
		if err := find(r, ctx, st); err != nil {
			return err
		}
	}
	slices.SortStableFunc(r.Problems, func(a, b Problem) int {
		return cmp.Or(problem.Kind(a.Kind).Rank()-problem.Kind(b.Kind).Rank(), cmp.Compare(b.Deliveries, a.Deliveries))
	})
	return nil
}

// add adds a problem. It gets the remedy of its kind, unless the finding has its own.
func (r *Report) add(found problem.Finding) {
	text, fix := found.Describe()
	r.Problems = append(r.Problems, Problem{
		Kind: string(found.Kind), Receiver: found.Receiver(), Lane: found.Lane, Since: found.Since, Text: text, Fix: fix,
		Deliveries: found.Deliveries, RetryNow: found.RetryNow, Delivery: found.Delivery, Target: found.Target,
	})
}

// addFor adds a problem of one receiver.
func (r *Report) addFor(receiver *Receiver, found problem.Finding) {
	found.Receivers = []string{receiver.Key}
	found.Lane = receiver.Lane
	r.add(found)
}

// affected returns the receivers that match and are in no problem yet. They are then in one
// of this kind.
func (r *Report) affected(kind problem.Kind, match func(*Receiver) bool) (found []*Receiver) {
	for _, receiver := range r.Receivers {
		if receiver.problem == "" && match(receiver) {
			receiver.problem = kind
			found = append(found, receiver)
		}
	}
	return found
}

// waitsFor reports whether due deliveries have waited for a time. Those of a paused receiver
// do not count.
func (r *Report) waitsFor(receiver *Receiver, length time.Duration) bool {
	return !receiver.waits.IsZero() && r.At.Sub(receiver.waits) >= length && !r.paused(receiver)
}

// owes reports whether a delivery has been due for a time, with its backoffs. Those of a
// receiver that an operator has paused do not count.
func (r *Report) owes(receiver *Receiver, length time.Duration) bool {
	return !receiver.Oldest.IsZero() && r.At.Sub(receiver.Oldest) >= length && !r.pausedBy(receiver, "")
}

// wait returns how many deliveries of receivers wait, since when, and both as a text.
func (r *Report) wait(receivers []*Receiver) (since time.Time, deliveries int64, text string) {
	for _, receiver := range receivers {
		since = clock.EarliestSet(since, receiver.waits)
		deliveries += receiver.Waiting + receiver.Retrying
	}
	return since, deliveries, r.waitText(since, deliveries)
}

// waitSinceDue also counts deliveries that workers have released for a time, and says since
// when the oldest is due.
func (r *Report) waitSinceDue(receivers ...*Receiver) (since time.Time, deliveries int64, text string) {
	for _, receiver := range receivers {
		since = clock.EarliestSet(since, receiver.Oldest)
		deliveries += receiver.Owed() - receiver.Running
	}
	return since, deliveries, r.waitText(since, deliveries)
}

func (r *Report) waitText(since time.Time, deliveries int64) string {
	if deliveries == 0 {
		return "no delivery waits yet"
	}
	text := words.Count(deliveries, "delivery waits", "deliveries wait")
	if !since.IsZero() {
		text += ", the oldest since " + r.clock(since)
	}
	return text
}
