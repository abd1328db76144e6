package find

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/problem"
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
			Kind: problem.OldRelay, Receivers: keys, Explains: explains, Lane: lane.Name,
			Since: since, Deliveries: deliveries,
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
