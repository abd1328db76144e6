package problem

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// A backlog crowds out another receiver if it has at least largeBacklog deliveries, and crowdingFactor times as many.
const (
	largeBacklog   = 100
	crowdingFactor = 10
)

// Hints returns the suggestions that don't affect whether the state is OK.
func (v Verdict) Hints(s *read.State) []string {
	return slices.Concat(v.backoffHints(s), v.laneHints(s), v.connectionHints(s), expiryHints(s), inboxHints(s))
}

// longBackoff is the shortest wait that is worth an operator's command.
const longBackoff = 30 * time.Second

// backoffHints suggests ending the backoffs that an outage has left behind.
func (v Verdict) backoffHints(s *read.State) (hints []string) {
	for _, r := range s.Receivers {
		waitsLong := r.FailedInBackoff() >= few && r.BackoffUntil.Sub(s.At) >= longBackoff
		if waitsLong && worksAgain(r) && !v.Causes[r.Key].RetriesNow() && len(r.NeedsRoom) == 0 && !r.IsPaused() && !r.EndpointsFail {
			hints = append(hints, fmt.Sprintf(r.Nouns().Say("%s is succeeding again, but %s deliveries are still in their backoff, ")+
				"the last until %s; to skip it, run `%s`",
				r.Name, words.Grouped(r.FailedInBackoff()), s.Clock(r.BackoffUntil), command.RetryNow(r.Key, "")))
		}
	}
	return hints
}

// worksAgain reports whether the last few runs have succeeded after an outage. Bad payloads also fail between
// successes, but they neither outnumber them nor succeed when they are retried. An Outbox's successes may be those of
// other task types or routes, so only a retry counts there.
func worksAgain(r *read.Receiver) bool {
	const inARow = 3
	successes := r.Newest
	if i := slices.IndexFunc(r.Newest, func(a store.Attempt) bool { return a.Outcome != string(waybill.Succeeded) }); i >= 0 {
		successes = r.Newest[:i]
	}
	wasRetried := func(a store.Attempt) bool { return a.Attempts > 1 }
	mostlyFailed := func(t store.Tally) bool {
		return t.Retried >= few && t.Retried > t.Succeeded && !stored.OfOutbox(r.Key)
	}
	return len(successes) >= inARow && (slices.ContainsFunc(successes, wasRetried) || slices.ContainsFunc(r.Tallies, mostlyFailed))
}

// laneHints suggests a separate lane for each receiver that is waiting behind another one's backlog. That isn't a problem in
// itself, because the lane is working as configured and nobody should be paged for it.
func (v Verdict) laneHints(s *read.State) (hints []string) {
	waitingForSlots := read.Where(s.Receivers, func(r *read.Receiver) bool {
		_, busy := s.Slots(r.Lane)
		cause := v.Causes[r.Key]
		hasOtherCause := cause.Stalled || (cause.Kind != "" && cause.Kind != Late && cause.Kind != SlotsHeld)
		return busy > 0 && r.Waiting > 0 && s.WaitsFor(r, read.GraceTime) && !r.IsLimited() && !hasOtherCause
	})
	for _, r := range waitingForSlots {
		bulk := largestBacklog(s, r.Lane)
		problemNamesBacklog := v.Causes[r.Key].Kind == Late && bulk != nil && waitsBehind(s, r, bulk)
		if problemNamesBacklog {
			continue
		}
		for _, ahead := range waitingForSlots {
			isLarge := ahead.Waiting >= max(largeBacklog, crowdingFactor*r.Waiting)
			if ahead.Lane == r.Lane && isLarge && !ahead.WaitsSince.After(r.WaitsSince) {
				hints = append(hints, fmt.Sprintf("%s has been waiting since %s behind %s deliveries to %s in the lane %s; "+
					"to avoid this, give one of the two a separate lane",
					r.Name, s.Clock(r.WaitsSince), words.Grouped(ahead.Waiting), ahead.Name, r.Lane))
				break
			}
		}
	}
	return hints
}
