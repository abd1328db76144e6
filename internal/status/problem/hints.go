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

// Hints returns the suggestions that don't affect whether the state is OK.
func (v Verdict) Hints(s *read.State) []string {
	return slices.Concat(v.backoffHints(s), v.connectionHints(s), expiryHints(s), inboxHints(s))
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
