package problem

import (
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Quarantined Kind = "quarantined"

var quarantinedKind = definition{
	Kind:    Quarantined,
	Meaning: "Workers have paused a receiver or task type that seems to crash them.",
}

// quarantined reports each hold for as long as it lasts, because the workers look healthy in that time.
func quarantined(s *read.State, open []*read.Receiver) (found []Finding) {
	hold := func(r *read.Receiver, taskType, reason string, until time.Time, resume command.Action) Finding {
		name := workName(store.WorkKind{Receiver: r.Key, TaskType: taskType})
		return about(r, Finding{
			Kind: Quarantined, Target: taskType,
			What: fmt.Sprintf("%s is quarantined until %s: %s", name, s.Clock(until), phrase.Brief(reason)),
			Remedy: do(
				"Check the workers' logs for the cause. "+
					"Another build of the program ends the quarantine, if it has that option too. "+
					"After any other repair, end it yourself:", resume),
		})
	}
	for _, r := range s.Receivers {
		if p := r.Pause; p != nil && p.Cause == store.Quarantined {
			f := hold(r, "", p.Reason, p.Until, command.Resume(r.Lane, r.Key))
			f.Since, f.Deliveries = p.Since, r.Owed()-r.Scheduled
			f.Explains = read.KeysOf(read.Where(open, func(o *read.Receiver) bool { return o == r }))
			found = append(found, f)
		}
		for _, p := range r.Waits.PausedKeys {
			if r.Flow.Pauses[p.Target].Cause == store.Quarantined {
				f := hold(r, p.Target, p.Reason, p.Until, command.ResumeKey(r.Key, p.Target))
				f.Since, f.Deliveries = p.Since, p.Waiting
				found = append(found, f)
			}
		}
	}
	return found
}
