package ops

import (
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/words"
)

// incomingLateAfter is how long an incoming row may wait. A relay fires it within a second.
const incomingLateAfter = time.Minute

func (r *Report) findFailedIncoming() {
	rows := r.Incoming
	if rows.Failed == 0 {
		return
	}
	r.add(problem.Finding{
		Kind: problem.IncomingFailed, Since: rows.FailedSince, Deliveries: rows.Failed,
		What: fmt.Sprintf("%s cannot be fired, the oldest since %s",
			words.Count(rows.Failed, "incoming row", "incoming rows"), r.clock(rows.FailedSince)),
		Details: []string{Brief(rows.Error)},
	})
}

func (r *Report) findLateIncoming() {
	rows := r.Incoming
	if rows.Waiting == 0 || r.At.Sub(rows.WaitingSince) < incomingLateAfter {
		return
	}
	cause, remedy := r.whyNotFired()
	r.add(problem.Finding{
		Kind: problem.IncomingLate, Since: rows.WaitingSince, Deliveries: rows.Waiting,
		What: fmt.Sprintf("%s, the oldest since %s",
			words.Count(rows.Waiting, "incoming row waits", "incoming rows wait"), r.clock(rows.WaitingSince)),
		Details: []string{cause},
		Remedy:  remedy,
	})
}

// whyNotFired says why incoming rows wait. The relay of an outbox does not count, because it never fires them.
func (r *Report) whyNotFired() (cause string, remedy problem.Remedy) {
	var old []string
	for _, process := range r.Processes {
		switch {
		case process.Queue == nil: // a worker
		case process.Queue.Incoming:
			return "relays do not keep up, or cannot fire them", problem.Remedy{
				Advice:  "nothing is lost, and the logs of relays have details; this lists the rows:",
				Command: command.Incoming,
			}
		case !slices.ContainsFunc(process.Queue.Receivers, stored.OfOutbox):
			old = append(old, ProcessName(process.ID))
		}
	}
	if len(old) > 0 {
		return "only relays of an older release run, and they do not see these rows: " + names(sortedSet(old)),
			problem.Remedy{Advice: "upgrade one; this lists the versions:", Command: command.Processes}
	}
	return "no relay runs that could fire them", problem.Remedy{Advice: "start one:", Command: command.RelayAll}
}
