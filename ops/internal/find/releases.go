package find

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// oldRelays finds lanes with rules or turns, and with a relay of an older release.
func oldRelays(s *read.State, open []*read.Receiver) (found []problem.Finding) {
	for _, lane := range s.Lanes {
		hasFlow := func(r *read.Receiver) bool { return r.Lane == lane.Name && r.Flow != nil }
		old, receivers := s.RelaysWithoutFlows(lane.Name), read.Where(s.Receivers, hasFlow)
		if len(old) == 0 || len(receivers) == 0 {
			continue
		}
		keys := read.KeysOf(receivers)
		effect := "it can exceed their limits, and never claims deliveries that wait for their turn"
		since, deliveries, wait := wait(s, receivers...)
		var explains []string
		if len(old) == lane.Relays {
			explains = read.KeysOf(read.Where(open, hasFlow))
			effect = "no other relay runs, and " + effect + ": " + wait
		}
		found = append(found, problem.Finding{
			Kind: problem.OldRelay, Receivers: keys, Explains: explains, Lane: lane.Name, Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("a relay of an older release ignores the order and the limits of %s: %s",
				phrase.Receivers(keys), phrase.List(old)),
			Details: []string{effect},
		})
	}
	return found
}

func ignoredFlows(s *read.State) (found []problem.Finding) {
	for _, r := range s.Receivers {
		if text := s.IgnoredFlow(r.Key, r.Flow); text != "" {
			found = append(found, about(r, problem.Finding{Kind: problem.FlowIgnored, What: text}))
		}
	}
	return found
}

// differentReceivers finds receivers that another service cannot know. Otherwise it finds processes that declare
// other receivers than most, for longer than a deployment takes.
func differentReceivers(s *read.State) []problem.Finding {
	if exposed := s.Exposed.Receivers; len(exposed) > 0 {
		return []problem.Finding{{
			Kind: problem.DifferentReceivers, Receivers: exposed,
			What: fmt.Sprintf("%s would miss the events that another service fires, such as the incoming rows of %s",
				phrase.List(exposed), phrase.ProcessName(s.Exposed.Other.ID)),
			Remedy: problem.Remedy{
				Advice: "set Subscribe, and replay the events since then; this lists the services:", Command: command.Processes,
			},
		}}
	}
	began := map[string]time.Time{} // when the first process with a digest started
	var different []string
	for _, process := range s.Processes {
		began[process.Digest] = clock.EarliestSet(began[process.Digest], process.StartedAt)
		if differs := s.Differences[process.ID]; differs != "" {
			different = append(different, phrase.ProcessName(process.ID)+" "+differs)
		}
	}
	if len(different) == 0 {
		return nil
	}
	since := clock.Latest(slices.Collect(maps.Values(began))...)
	if s.Age(since) < read.DeploymentTime {
		return nil
	}
	return []problem.Finding{{
		Kind: problem.DifferentReceivers, Since: since,
		What: fmt.Sprintf("processes declare different receivers since %s: %s", s.Clock(since), phrase.List(different)),
	}}
}
