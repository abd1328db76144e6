package problem

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// suspectWorker adds the newest error.
type suspectWorker struct {
	*read.SuspectWorker
	lastError string
}

// suspectWorkers has the running worker, if there is one, that causes nearly all failures of each receiver.
var suspectWorkers = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string]suspectWorker, error) {
	found := map[string]suspectWorker{}
	for _, r := range s.Receivers {
		if lane := s.Lane(r.Lane); lane == nil || lane.Workers < 2 || !failsOften(s, r) {
			continue
		}
		w, err := read.SuspectWorkerOf(ctx, st, r.Key, s.At.Add(-read.TallySpan), s.At)
		if err != nil {
			return nil, err
		}
		if w == nil || !s.IsAlive(w.ID) || (r.Failed+r.Retrying == 0 && s.Age(w.Last) >= read.GraceTime) {
			continue
		}
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: w.Newest})
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(attempts, func(a store.Attempt) bool { return a.Worker == w.ID }); i >= 0 {
			found[r.Key] = suspectWorker{w, attempts[i].Error}
		}
	}
	return found, nil
})

// failsOften saves a healthy receiver from reading its history.
func failsOften(s *read.State, r *read.Receiver) bool {
	const oneIn = 50
	isOften := func(t store.Tally) bool {
		return t.Failed+t.Retried >= few && oneIn*(t.Failed+t.Retried) >= t.Succeeded
	}
	return r.Deferrals.Unavailable > 0 || isOften(s.Outcomes(r, read.LateAfter)) || isOften(s.Outcomes(r, read.TallySpan))
}

// brokenWorkers doesn't wait for GraceTime, because a worker that fails at once gets most of a backlog within seconds.
func brokenWorkers(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		w, isKnown := suspectWorkers.In(s)[r.Key]
		if !isKnown || r.IsPausedByOperator() || r.EndpointsFail {
			continue
		}
		found = append(found, causeOf(r, Finding{
			Kind: Failing, Since: w.Since, Deliveries: max(1, r.Retrying+r.Failed),
			What: fmt.Sprintf("%s is failing on the worker %s: its last %s runs failed, while %s of %s succeeded on other workers",
				r.Name, phrase.ProcessName(w.ID), words.Grouped(w.Failed),
				words.Grouped(w.OthersSucceeded), words.Grouped(w.OthersSucceeded+w.OthersFailed)),
			Details: []string{phrase.Brief(w.lastError)},
			Remedy: do("Check that worker's release, settings and network. Once you have fixed or stopped it, retry:",
				command.RetryNow(r.Key, "")),
		}))
	}
	return found
}
