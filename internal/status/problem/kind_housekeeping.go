package problem

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const HousekeepingFailing Kind = "housekeeping_failing"

var housekeepingFailingKind = definition{
	Kind: HousekeepingFailing,
	Meaning: "A process keeps failing to delete old events, to write its heartbeat, to record statistics, or to record what " +
		"its service declares.",
	Reporters: []reporter{failingJobs},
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
