package find

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
)

// incomingLateAfter is how long an incoming row may wait. A relay fires it within a second.
const incomingLateAfter = time.Minute

func failedIncoming(s *read.State) []problem.Finding {
	rows := s.Incoming
	if rows.Failed == 0 {
		return nil
	}
	return []problem.Finding{{
		Kind: problem.IncomingFailed, Since: rows.FailedSince, Deliveries: rows.Failed,
		What: fmt.Sprintf("%s cannot be fired, the oldest since %s",
			words.Count(rows.Failed, "incoming row", "incoming rows"), s.Clock(rows.FailedSince)),
		Details: []string{phrase.Brief(rows.Error)},
	}}
}

func lateIncoming(s *read.State) []problem.Finding {
	rows := s.Incoming
	if rows.Waiting == 0 || s.Age(rows.WaitingSince) < incomingLateAfter {
		return nil
	}
	cause, remedy := whyNotFired(s)
	return []problem.Finding{{
		Kind: problem.IncomingLate, Since: rows.WaitingSince, Deliveries: rows.Waiting,
		What: fmt.Sprintf("%s, the oldest since %s",
			words.Count(rows.Waiting, "incoming row waits", "incoming rows wait"), s.Clock(rows.WaitingSince)),
		Details: []string{cause},
		Remedy:  remedy,
	}}
}

// whyNotFired says why incoming rows wait. The relay of an outbox does not count, because it never fires them.
func whyNotFired(s *read.State) (cause string, remedy problem.Remedy) {
	var old []string
	for _, process := range s.Processes {
		switch {
		case process.Queue == nil: // a worker
		case process.Queue.Incoming:
			return "relays do not keep up, or cannot fire them", problem.Remedy{
				Advice:  "nothing is lost, and the logs of relays have details; this lists the rows:",
				Command: command.Incoming,
			}
		case !slices.ContainsFunc(process.Queue.Receivers, stored.OfOutbox):
			old = append(old, phrase.ProcessName(process.ID))
		}
	}
	if len(old) > 0 {
		return "only relays of an older release run, and they do not see these rows: " + phrase.List(read.SortedSet(old)),
			problem.Remedy{Advice: "upgrade one; this lists the versions:", Command: command.Processes}
	}
	return "no running relay can fire them", problem.Remedy{Advice: "start one:", Command: command.RelayAll}
}
