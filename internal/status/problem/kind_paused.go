package problem

import (
	"cmp"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const Paused Kind = "paused"

var pausedKind = definition{
	Kind:      Paused,
	Meaning:   "Deliveries are waiting because of a pause that is so old that it may have been forgotten.",
	Reporters: []reporter{forgottenPauses, forgottenKeyPauses},
}

const resumeAdvice = ". If you no longer need the pause, end it:"

// isForgotten reports whether an operator's pause is so old that it counts as a problem.
func isForgotten(s *read.State, since time.Time) bool {
	return s.Age(since) >= read.RecentTime || s.IsAhead(since)
}

func pausedText(s *read.State, subject string, since time.Time, by, reason string) string {
	return subject + " has been paused since " + s.Clock(since) + " by " + phrase.Brief(by) + ": " + phrase.Brief(reason)
}

func forgottenPauses(s *read.State) (found []Finding) {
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
		found = append(found, Finding{
			Kind: Paused, Receivers: []string{pause.Receiver}, Lane: pause.Lane,
			Since: pause.Since, Deliveries: deliveries,
			What:   pausedText(s, subject, pause.Since, pause.By, pause.Reason),
			Remedy: do(wait+resumeAdvice, read.Resume(pause)),
		})
	}
	return found
}

func forgottenKeyPauses(s *read.State) (found []Finding) {
	for _, r := range s.Receivers {
		for _, pause := range r.Waits.PausedKeys {
			if pause.Waiting == 0 || !isForgotten(s, pause.Since) {
				continue
			}
			found = append(found, about(r, Finding{
				Kind: Paused, Since: pause.Since, Deliveries: pause.Waiting, Target: pause.Target,
				What: pausedText(s, phrase.KeyOf(r.Key, pause.Target), pause.Since, pause.By, pause.Reason),
				Remedy: do(r.Nouns().Count(pause.Waiting, "delivery is", "deliveries are")+" waiting"+resumeAdvice,
					command.ResumeKey(r.Key, pause.Target)),
			}))
		}
	}
	return found
}
