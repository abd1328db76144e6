// Package find judges a state. Its functions read no store, and change nothing.
//
// [isOverdue] in outcome.go decides from outcomes whether a receiver's work is in time. The other functions name
// causes, so they can report a problem sooner and with a better remedy. If none of them knows the cause, the work is
// still reported.
package find

import (
	"cmp"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// Verdict is the result of Problems. The state is OK if it has no findings.
type Verdict struct {
	Findings []problem.Finding // most urgent first
	// Causes has the finding that explains why the work of a receiver waits, by its key.
	Causes map[string]problem.Finding
}

// explainers say why the work of receivers waits. Each gets the receivers that no earlier one has explained, because
// one cause must not look like several. So their order goes from the specific to the general.
var explainers = []func(s *read.State, open []*read.Receiver) []problem.Finding{
	noStandby, writesRefused, queueDown, sharedNames, absentSubscribers, unserved, crashing, oldRelays, hanging,
	slotsHeld, silentEndpoints, failing, throttled, sharedLanes, lostRuns, stuck, lostMessages, late, refusals, limited,
	quiet, overdue,
}

// reporters find the problems that are independent of these causes, and of each other.
var reporters = []func(s *read.State) []problem.Finding{
	// Work was dropped, was never created, or waits outside of a receiver's backlog.
	blocked, failed, unreceived, missedEvents, firedElsewhere, unmatched, lateIncoming, failedIncoming, unplanned,
	stoppedSchedules, overdueBatches, firedAhead,
	// An operator's pause or a subscription is forgotten.
	forgottenPauses, keyPauses, abandoned,
	// A part is broken, or is set up in a way that harms deliveries.
	rowSecurity, fullPools, fullServer, ignoredFlows, keyless, fallback, shortLeases, foreignMessages, foreignRelays, polling,
	oldTransaction,
}

// Problems judges a state.
func Problems(s *read.State) Verdict {
	v := Verdict{Causes: map[string]problem.Finding{}}
	for _, explain := range explainers {
		open := read.Where(s.Receivers, func(r *read.Receiver) bool { return v.Causes[r.Key].Kind == "" })
		for _, found := range slices.DeleteFunc(explain(s, open), v.repeats) {
			v.Findings = append(v.Findings, found)
			for _, key := range found.Explains {
				v.Causes[key] = found
			}
		}
	}
	for _, report := range reporters {
		v.Findings = append(v.Findings, slices.DeleteFunc(report(s), v.repeats)...)
	}
	slices.SortStableFunc(v.Findings, func(a, b problem.Finding) int {
		return cmp.Or(a.Kind.Rank()-b.Kind.Rank(), cmp.Compare(b.Deliveries, a.Deliveries))
	})
	return v
}

// repeats reports whether a finding only says again what a cause says.
func (v Verdict) repeats(found problem.Finding) bool {
	has := func(kind problem.Kind) bool {
		return slices.ContainsFunc(v.Findings, func(f problem.Finding) bool { return f.Kind == kind })
	}
	allRefused := slices.ContainsFunc(v.Findings, func(f problem.Finding) bool {
		return f.Kind == problem.WritesRefused && f.Down
	})
	switch found.Kind {
	case problem.LostRuns: // a crashing worker would only lose them again
		return has(problem.Crashing) || has(problem.WritesRefused)
	case problem.NoRelay, problem.Crashing, problem.IncomingLate, problem.Unplanned, problem.ScheduleFailing,
		problem.BatchOverdue:
		return allRefused // these would blame a process
	}
	return found.Kind == problem.Failed && v.Causes[found.Receiver()].Kind == problem.Failing
}

// about makes a finding the problem of one receiver.
func about(r *read.Receiver, found problem.Finding) problem.Finding {
	found.Receivers, found.Lane = []string{r.Key}, r.Lane
	return found
}

// causeOf is about for the finding of an explainer.
func causeOf(r *read.Receiver, found problem.Finding) problem.Finding {
	found.Explains = []string{r.Key}
	return about(r, found)
}

// single returns the only name, or "".
func single(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}

// wait returns how many deliveries of receivers wait, since when, and both as a text.
func wait(s *read.State, receivers ...*read.Receiver) (since time.Time, deliveries int64, text string) {
	for _, r := range receivers {
		since = clock.EarliestSet(since, r.WaitsSince)
		deliveries += r.Waiting + r.Retrying + int64(len(r.LostRuns))
	}
	return since, deliveries, waitText(s, since, deliveries)
}

// waitSinceDue also counts deliveries that workers have released for a time, and says since
// when the oldest has been due.
func waitSinceDue(s *read.State, receivers ...*read.Receiver) (since time.Time, deliveries int64, text string) {
	for _, r := range receivers {
		since = clock.EarliestSet(since, r.Oldest)
		deliveries += r.Owed() - r.Running + int64(len(r.LostRuns))
	}
	return since, deliveries, waitText(s, since, deliveries)
}

func waitText(s *read.State, since time.Time, deliveries int64) string {
	if deliveries == 0 {
		return "no delivery is waiting yet"
	}
	text := words.Count(deliveries, "delivery is waiting", "deliveries are waiting")
	if !since.IsZero() {
		text += ", the oldest since " + s.Clock(since)
	}
	return text
}
