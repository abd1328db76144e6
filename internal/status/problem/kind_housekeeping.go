package problem

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/figures"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/storage/housekeeping"
	"github.com/waybill-go/waybill/store"
)

const HousekeepingFailing Kind = "housekeeping_failing"

var housekeepingFailingKind = definition{
	Kind: HousekeepingFailing,
	Meaning: "A process keeps failing to delete old events, to write its heartbeat, to record statistics, or to record what " +
		"its service declares.",
	Reads:     runsWithoutHeartbeat,
	Reporters: []reporter{failingJobs, silentWorkers},
	Unless:    allWritesRefused,
	Remedy: always("Deliveries continue. Do what the error says, or remove the cause that it names, such as a foreign key, "+
		"a trigger or a lock on Waybill's tables. Then check that the problem clears:", command.WatchStatus),
}

// failingJobs has one finding for each job, however many processes report it.
func failingJobs(s *read.State) (found []Finding) {
	failures := map[string][]store.HousekeepingFailure{}
	processes := map[string][]string{}
	for _, p := range s.Processes {
		for _, f := range s.Reports[p.ID].Housekeeping {
			failures[f.Job] = append(failures[f.Job], f)
			processes[f.Job] = append(processes[f.Job], phrase.ProcessName(p.ID))
		}
	}
	for _, f := range s.Own.Housekeeping {
		failures[f.Job] = append(failures[f.Job], f)
	}
	for _, job := range slices.Sorted(maps.Keys(failures)) {
		var since time.Time
		var grants []string
		for _, f := range failures[job] {
			since = clock.EarliestSet(since, f.Since.UTC())
			grants = append(grants, f.Grants...)
		}
		found = append(found, Finding{
			Kind: HousekeepingFailing, Since: since,
			What:    job + " keeps failing in " + cmp.Or(phrase.List(read.SortedSet(processes[job])), "this process"),
			Details: []string{strings.Join(strings.Fields(failures[job][0].Error), " ")}, // Brief would cut off the cause
			Remedy: Remedy{ // the usual one applies if there are no statements
				Advice:  "Deliveries continue. The problem will clear once an administrator runs this SQL:",
				Command: strings.Join(read.SortedSet(grants), " "),
			},
		})
	}
	return found
}

// runsWithoutHeartbeat is since when deliveries have been running although no worker seems to be alive, or the zero
// time. A worker that has stopped has added its runs to the tally, and one that was killed has left its row, so only the
// runs after both count.
var runsWithoutHeartbeat = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (since time.Time, err error) {
	if slices.ContainsFunc(s.Processes, func(p store.Process) bool { return p.Kind == "worker" }) {
		return since, nil
	}
	newest, err := st.History(ctx, store.HistoryFilter{Limit: 1})
	if len(newest) == 0 || !isTalliedRun(newest[0]) {
		return since, s.UnlessDenied(err)
	}
	last := newest[0]
	from := s.At.Add(-read.PersistentAfter)
	for _, p := range s.Lost {
		from = clock.Latest(from, p.SeenAt.Add(heartbeat.Alive))
	}
	tallies, err := st.Tallies(ctx, from.Truncate(time.Minute)) // the state lacks those of receivers that nobody declares
	for _, tally := range tallies {
		if read.Attempts(tally) > 0 {
			from = clock.Latest(from, tally.Minute.Add(time.Minute))
		}
	}
	if err != nil || last.EndedAt.Sub(from) < housekeeping.LastingAfter {
		return since, err
	}
	runs, _, err := figures.TableOf(st).Runs(ctx, []string{last.Receiver}, from)
	for _, run := range runs {
		if run.EndedAt.After(from) && last.EndedAt.Sub(run.EndedAt) >= housekeeping.LastingAfter {
			since = clock.EarliestSet(since, run.EndedAt)
		}
	}
	return since, err
})

// isTalliedRun reports whether read.Attempts counts a run. Any other run leaves no sign that its worker has stopped.
func isTalliedRun(a store.Attempt) bool {
	return !a.TakenAt.IsZero() && !read.WasDeferred(a) && a.Outcome != string(waybill.Cancelled)
}

// silentWorkers finds a heartbeat that fails in another process, which then has no row in which to say why.
func silentWorkers(s *read.State) []Finding {
	since := runsWithoutHeartbeat.In(s)
	isKnown := slices.ContainsFunc(s.Own.Housekeeping, func(f store.HousekeepingFailure) bool { return f.Job == heartbeat.Job })
	if since.IsZero() || isKnown {
		return nil
	}
	return []Finding{{
		Kind: HousekeepingFailing, Since: since,
		What:    "deliveries are running, but their workers aren't writing heartbeats",
		Details: []string{`The workers have logged the error as "heartbeat failed".`},
		Remedy: Remedy{
			Advice: "Their database role probably lacks grants: it needs SELECT, INSERT, UPDATE and DELETE on Waybill's " +
				"tables. Then check that the problem clears:",
			Command: command.WatchStatus,
		},
	}}
}
