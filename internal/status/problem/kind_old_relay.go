package problem

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const OldRelay Kind = "old_relay"

var oldRelayKind = definition{
	Kind: OldRelay,
	Meaning: "A relay of an older release is serving a lane that uses ordering, limits or fairness between keys, or is" +
		" ignoring a paused key or schedule.",
	Reporters: []reporter{ignoredPauses},
	Effect:    StopsClaims,
	Remedy:    always("Upgrade that relay. To see each process's version:", command.Processes),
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
		effect := "That relay can exceed the limits, and never picks up deliveries that are waiting behind other keys."
		since, deliveries, wait := wait(s, receivers...)
		var explains []string
		if len(old) == lane.Relays {
			explains = read.KeysOf(read.Where(open, hasFlow))
			effect += " No newer relay is running: " + wait + "."
		}
		found = append(found, Finding{
			Kind: OldRelay, Receivers: keys, Explains: explains, Lane: lane.Name,
			Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("a relay from an older release is ignoring the order and limits of %s: %s",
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
		What: fmt.Sprintf("%s is paused, but a relay from an older release is ignoring the pause: %s",
			subject, phrase.List(relays)),
	}
}
