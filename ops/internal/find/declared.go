package find

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// sharedNames finds the subscribers that two services declare. It reports one pair of relays for each.
func sharedNames(s *read.State, _ []*read.Receiver) (found []problem.Finding) {
	for _, shared := range heartbeat.SharedNames(s.Processes, s.At) {
		if slices.ContainsFunc(found, func(f problem.Finding) bool { return f.Receiver() == shared.Receiver }) {
			continue
		}
		keys := []string{shared.Receiver}
		describe := func(p store.Process) string {
			return fmt.Sprintf("%s has it for %s in %s",
				phrase.ProcessName(p.ID), phrase.List(p.Queue.Subscribers[shared.Receiver]), s.ListLanes(p.Lanes...))
		}
		found = append(found, problem.Finding{
			Kind: problem.SharedName, Receivers: keys, Explains: keys, Since: shared.Since,
			What:    "two services have a subscriber named " + shared.Receiver + ", so one of them misses events",
			Details: []string{describe(shared.Relays[0]) + "; " + describe(shared.Relays[1])},
		})
	}
	return found
}

// keyless finds the receivers whose key function never returns a key.
func keyless(s *read.State) (found []problem.Finding) {
	for _, r := range read.Where(s.Receivers, func(r *read.Receiver) bool { return r.Keyless > 0 }) {
		found = append(found, about(r, problem.Finding{
			Kind: problem.FlowIgnored,
			What: fmt.Sprintf("no event of %s has a key: %d have run without one", r.Name, r.Keyless),
			Remedy: problem.Remedy{
				Advice:  "correct Flow.Key (flow.by in the file), or remove it; this lists the last deliveries:",
				Command: command.ListNewest(r.Key),
			},
		}))
	}
	return found
}
