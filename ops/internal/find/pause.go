package find

import (
	"cmp"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// isForgotten reports whether an operator's pause is so old that it counts as a problem.
func isForgotten(s *read.State, since time.Time) bool {
	return s.Age(since) >= read.RecentTime || s.IsAhead(since)
}

func pausedText(s *read.State, subject string, since time.Time, by, reason string) string {
	return subject + " has been paused since " + s.Clock(since) + " by " + phrase.Brief(by) + ": " + phrase.Brief(reason)
}

func forgottenPauses(s *read.State) (found []problem.Finding) {
	for _, pause := range s.Pauses {
		if pause.Cause != "" || !isForgotten(s, pause.Since) {
			continue
		}
		_, deliveries, wait := wait(s, read.Where(s.Receivers, func(r *read.Receiver) bool {
			return pause.Receiver == r.Key || (pause.Receiver == "" && pause.Lane == r.Lane)
		})...)
		if deliveries == 0 {
			continue
		}
		subject := cmp.Or(stored.ShownName(pause.Receiver), s.ListLanes(pause.Lane))
		found = append(found, problem.Finding{
			Kind: problem.Paused, Receivers: []string{pause.Receiver}, Lane: pause.Lane,
			Since: pause.Since, Deliveries: deliveries,
			What:   pausedText(s, subject, pause.Since, pause.By, pause.Reason),
			Remedy: problem.Remedy{Advice: wait + "; if the reason is gone:", Command: s.ResumeCommand(pause)},
		})
	}
	return found
}

// keyPauses finds the pauses of keys that a relay ignores, and the forgotten ones.
func keyPauses(s *read.State) (found []problem.Finding) {
	for _, r := range s.Receivers {
		keys := r.Waits.PausedKeys
		if len(keys) > 0 && len(keys[0].IgnoredBy) > 0 {
			found = append(found, about(r, ignoredPause(phrase.KeyOf(r.Key, keys[0].Target), keys[0].IgnoredBy)))
		}
		for _, pause := range keys {
			if pause.Waiting == 0 || !isForgotten(s, pause.Since) {
				continue
			}
			found = append(found, about(r, problem.Finding{
				Kind: problem.Paused, Since: pause.Since, Deliveries: pause.Waiting, Target: pause.Target,
				What: pausedText(s, phrase.KeyOf(r.Key, pause.Target), pause.Since, pause.By, pause.Reason),
				Remedy: problem.Remedy{
					Advice:  words.Count(pause.Waiting, "delivery is", "deliveries are") + " waiting; if the reason is gone:",
					Command: pause.Fix,
				},
			}))
		}
	}
	return found
}

func ignoredPause(subject string, relays []string) problem.Finding {
	return problem.Finding{
		Kind: problem.OldRelay,
		What: fmt.Sprintf("a relay of an older release ignores the pause of %s: %s", subject, phrase.List(relays)),
	}
}
