package problem

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

const DifferentRetention Kind = "different_retention"

var differentRetentionKind = definition{
	Kind:      DifferentRetention,
	Meaning:   "The relays and workers of a service disagree about its `Keep`.",
	Reads:     recordedTimes,
	Reporters: []reporter{differentRetentions},
}

var recordedTimes = read.NewFact(func(ctx context.Context, st store.Store, s *read.State) (times map[string]prune.Time, err error) {
	if len(s.Processes) > 0 {
		times, err = prune.Times(ctx, st)
	}
	return times, s.UnlessDenied(err)
})

func differentRetentions(s *read.State) (found []Finding) {
	times := recordedTimes.In(s)
	for _, service := range slices.Sorted(maps.Keys(times)) {
		recorded := times[service]
		var unset, holding []string
		var asked time.Duration // the longest of the shorter times, once their deploy should be over
		for _, p := range s.Processes {
			report := s.Reports[p.ID]
			switch own := prune.KeepOf(report); {
			case report.Service != service:
			case own == 0 || own > recorded.Keep || (own == recorded.Keep && recorded.IsDeclared):
				holding = append(holding, phrase.ProcessName(p.ID))
				if own == 0 && report.Keep != nil { // a worker of 0.15.0 doesn't say
					unset = append(unset, phrase.ProcessName(p.ID))
				}
			case s.Age(p.StartedAt) >= read.DeploymentTime:
				asked = max(asked, own)
			}
		}
		change := func(keep time.Duration) string {
			return "bridge retention " + escape.Shell(service) + " " + prune.Span(keep)
		}
		switch {
		case recorded.WasShortened && unset != nil:
			found = append(found, Finding{
				Kind: DifferentRetention,
				What: fmt.Sprintf("the time that %s keeps its events was shortened from %s to %s by another process",
					service, prune.Span(cmp.Or(recorded.Earlier, store.DefaultKeep)), prune.Span(recorded.Keep)),
				Details: []string{"Older events are being deleted, including failures, although Keep isn't set in " +
					phrase.List(read.SortedSet(unset)) + "."},
				Remedy: Remedy{
					Advice: "If you want that, set the same time there, or confirm it with `" +
						change(recorded.Keep) + "`. Otherwise, undo it:",
					Command: change(recorded.Earlier),
				},
			})
		case asked != 0 && holding != nil:
			found = append(found, Finding{
				Kind: DifferentRetention,
				What: fmt.Sprintf("some processes of %s ask to delete its events after %s, but that isn't in effect",
					service, prune.Span(asked)),
				Details: []string{"The time is longer or isn't set in " + phrase.List(read.SortedSet(holding)) + "."},
				Remedy: Remedy{
					Advice: "Give all of the service's relays and workers the same Keep or --keep. Or remove any longer one, " +
						"and record the shorter time yourself, which deletes older events:",
					Command: change(asked),
				},
			})
		}
	}
	return found
}
