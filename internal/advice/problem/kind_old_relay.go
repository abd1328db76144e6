package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/phrase"
	"github.com/waybill-go/waybill/internal/advice/read"
)

const OldRelay Kind = "old_relay"

var oldRelayKind = definition{
	Kind: OldRelay,
	Meaning: "A relay of an older release is serving a lane that uses ordering, limits or fairness between keys, or is" +
		" ignoring a paused key or schedule.",
	Reporters: []reporter{ignoredPauses},
	Effect:    StopsClaims,
	Remedy:    always("upgrade it; this lists the versions:", command.Processes),
	Buttons:   showDeliveries,
}

// oldRelays finds lanes with rules or turns, and with a relay of an older release.
func oldRelays(s *read.State, open []*read.Receiver) (found []Finding) {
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
		found = append(found, Finding{
			Kind: OldRelay, Receivers: keys, Explains: explains, Lane: lane.Name,
			Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("a relay of an older release ignores the order and the limits of %s: %s",
				phrase.Receivers(keys), phrase.List(old)),
			Details: []string{effect},
		})
	}
	return found
}

// ignoredPauses finds the paused schedules and keys that a relay of an older release keeps serving.
func ignoredPauses(s *read.State) (found []Finding) {
	for _, one := range s.Schedules {
		if one.Paused && len(one.OldRelays) > 0 {
			found = append(found, ignoredPause("schedule "+one.Name, one.OldRelays))
		}
	}
	for _, r := range s.Receivers {
		if keys := r.Waits.PausedKeys; len(keys) > 0 && len(keys[0].IgnoredBy) > 0 {
			found = append(found, about(r, ignoredPause(phrase.KeyOf(r.Key, keys[0].Target), keys[0].IgnoredBy)))
		}
	}
	return found
}

func ignoredPause(subject string, relays []string) Finding {
	return Finding{
		Kind: OldRelay,
		What: fmt.Sprintf("a relay of an older release ignores the pause of %s: %s", subject, phrase.List(relays)),
	}
}
