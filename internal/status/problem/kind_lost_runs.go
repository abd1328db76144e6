package problem

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/killed"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const LostRuns Kind = "lost_runs"

var lostRunsKind = definition{
	Kind: LostRuns,
	Meaning: "A worker has stopped sending heartbeats, and the deliveries that it was running are waiting for their " +
		"leases to expire.",
	Reads: asideRuns,
	Unless: func(v Verdict, _ Finding) bool { // a crashing worker would only lose them again
		return v.has(Crashing) || v.has(WritesRefused)
	},
	Remedy: func(f Finding) Remedy {
		return do("A worker that has only lost its connection may still be running them. "+
			"If you are sure that it is gone, release them now:", command.RetryLost(command.To(f.Receiver())))
	},
	Links: func(f Finding) []command.Button { return f.list("Show running deliveries", waybill.Running) },
}

// asideRuns has each receiver's lost runs that are waiting out their leases as pending rows.
var asideRuns = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (map[string][]store.Delivery, error) {
	found := map[string][]store.Delivery{}
	for _, r := range read.Where(s.Receivers, func(r *read.Receiver) bool { return len(s.Lost) > 0 && r.Flow != nil && r.Retrying > 0 }) {
		rows, err := st.Deliveries(ctx, store.Filter{Receiver: r.Key, State: stored.Retrying, Error: killed.AsideError})
		if err != nil {
			return nil, err
		}
		for _, d := range rows {
			if i := slices.IndexFunc(s.Lost, func(p store.Process) bool { return p.ID == d.ClaimedBy }); i >= 0 && killed.IsAside(d) {
				d.TakenAt, d.LeaseEndsAt = s.Lost[i].SeenAt, d.AvailableAt
				found[r.Key] = append(found[r.Key], d)
			}
		}
	}
	return found, nil
})

// lostRuns finds the runs that a killed worker has left. They start again when their leases end. After that they
// only wait for a relay, like other deliveries. During a pause they would not start anyway.
//
// It reports them alongside any other cause. Once they are old, they also explain why their receiver is late.
func lostRuns(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range s.Receivers {
		var ids, workers, explains []string
		var since, restart time.Time
		isPaused := r.IsPausedByOperator() || r.IsPausedFor(store.Quarantined)
		for _, run := range slices.Backward(slices.Concat(r.LostRuns, asideRuns.In(s)[r.Key])) {
			if run.LeaseEndsAt.After(s.At) && !isPaused && !r.IsPausedKey(run.Target) {
				ids, workers = append(ids, fmt.Sprint(run.ID)), append(workers, phrase.ProcessName(run.ClaimedBy))
				since, restart = clock.EarliestSet(since, run.TakenAt), clock.Latest(restart, run.LeaseEndsAt)
				if slices.Contains(open, r) && s.IsOlder(run.DueAt, read.LateAfter) {
					explains = []string{r.Key}
				}
			}
		}
		if len(ids) == 0 {
			continue
		}
		which := "Delivery " + ids[0] + " will run again at "
		if len(ids) > 1 {
			which = "Deliveries " + phrase.List(ids) + " will run again by "
		}
		workers = read.SortedSet(workers)
		who := phrase.List(workers) + " was"
		if len(workers) > 1 {
			who = phrase.List(workers) + " were"
		}
		found = append(found, about(r, Finding{
			Kind: LostRuns, Explains: explains, Since: since, Deliveries: int64(len(ids)),
			What: fmt.Sprintf("%s killed or lost write access to the database while running %s %s",
				who, r.Nouns().Count(int64(len(ids)), "delivery to", "deliveries to"), r.Name),
			Details: []string{which + s.Clock(restart) + ", when the lease expires."},
		}))
	}
	return found
}
