package problem

import (
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/store"
)

const Late Kind = "late"

var lateKind = definition{
	Kind: Late,
	Meaning: "Deliveries are overdue, because a backlog won't clear soon, messages don't reach the workers, or for a " +
		"reason that no other problem explains.",
	Reads: links,
	Links: showDeliveries,
}

// stuck finds deliveries that have been due for ten minutes, and names the step that does not happen.
func stuck(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		if r.IsPaused() || !s.Owes(r, read.PersistentAfter) {
			continue
		}
		status, cause := causeOnRows(s, r)
		if cause == "" {
			status, cause = missingStep(s, r)
		}
		if cause == "" {
			continue
		}
		found = append(found, causeOf(r, Finding{
			Kind: Late, Since: r.Oldest, Deliveries: max(1, r.Waiting+r.Retrying), Stalled: true,
			What:    fmt.Sprintf(r.Nouns().Say("deliveries to %s are stuck: the oldest has been due since %s"), r.Name, s.Clock(r.Oldest)),
			Details: []string{cause},
			Remedy: Remedy{
				Advice:  r.Nouns().Say("Nothing is lost. Check the logs for details. To list the deliveries:"),
				Command: listOf(status, r.Key).String(),
			},
		}))
	}
	return found
}

// causeOnRows returns the cause that an old delivery shows, with its status.
func causeOnRows(s *read.State, r *read.Receiver) (waybill.Status, string) {
	// A single release also marks a delivery that is only old because its endpoint is down.
	isNotRun := r.Retrying > 0 && read.IsNotRun(r.LastError) && !r.EndpointsFail
	if isNotRun && s.IsOlder(r.PendingSince, read.PersistentAfter) {
		return waybill.Pending, phrase.Brief(r.LastError)
	}
	for _, row := range slices.Concat(r.Runs, r.QueuedRows) {
		isExcused := read.IsNotRun(row.LastError) && r.IsDownEndpoint(row.Target)
		if cause := causeOn(s, row); cause != "" && s.IsOlder(row.DueAt, read.PersistentAfter) && !isExcused {
			return row.Status, cause
		}
	}
	return "", ""
}

// causeOn returns the cause that a claimed row shows, or "".
func causeOn(s *read.State, row store.Delivery) string {
	age := s.Age(row.TakenAt).Abs() // the clock can be set back
	switch {
	case s.HoldsSlot(row) && age >= read.RestartTime && row.LostRuns <= 1: // a long run keeps an earlier reason
		return ""
	case read.IsNotRun(row.LastError):
		return phrase.Brief(row.LastError)
	case row.LostRuns > 1: // one killed worker is no problem
		return fmt.Sprintf("Delivery %d has run %d times without a recorded outcome. "+
			"Workers are either crashing or unable to record it.", row.ID, row.LostRuns)
	case row.Status == waybill.Running && age >= read.PersistentAfter:
		return fmt.Sprintf("%s never recorded an outcome for delivery %d, and its lease doesn't expire until %s.",
			phrase.ProcessName(row.ClaimedBy), row.ID, s.Clock(row.LeaseEndsAt))
	}
	return ""
}

// missingStep is for old deliveries that wait although slots are free, and not in a backlog that moves.
func missingStep(s *read.State, r *read.Receiver) (waybill.Status, string) {
	slots, busy := s.Slots(r.Lane)
	waitsForSlot := slots > 0 && (busy >= slots || !s.HasWorked(r.Lane, read.RestartTime))
	waitsInQueue := r.Queued > 0 && (r.Flow != nil || s.IsOlder(r.SentSince, read.RestartTime))
	hasOtherWait := waitsForSlot || waitsInQueue || r.BacklogMoves || r.Retrying > 0 || r.IsLimited()
	switch {
	case hasOtherWait || !s.IsOlder(r.PendingSince, read.PersistentAfter):
		return "", ""
	case s.WaitsFor(r, read.RestartTime):
		return waybill.Pending, "No relay is picking them up. Either their rows are locked, " +
			"or the database or the queue is rejecting them."
	}
	return waybill.Pending, "They keep going back to pending. Either the queue is rejecting their messages, " +
		"or the workers can't run them."
}

// late finds deliveries that wait too long although everything runs. The receivers of a
// lane share its slots, so they are one problem.
func late(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, lane := range s.Lanes {
		receivers := read.Where(open, func(r *read.Receiver) bool {
			wasLimited := r.Flow != nil && r.IsAllQueued() && !hasOldMessage(s, r)
			isIgnored := links.In(s)[lane.Name].silent && s.IsOlder(r.SentSince, read.GraceTime)
			isExcused := (willBeDone(r) || r.IsLimited() || wasLimited) && !isIgnored
			return r.Lane == lane.Name && s.WaitsFor(r, read.LateAfter) && !isExcused
		})
		if len(receivers) > 0 && s.HasWorked(lane.Name, read.GraceTime) {
			found = append(found, lateLane(s, lane.Name, receivers))
		}
	}
	return found
}

func lateLane(s *read.State, lane string, receivers []*read.Receiver) Finding {
	keys := read.KeysOf(receivers)
	verb := "is"
	if len(keys) > 1 {
		verb = "are"
	}
	var in, done float64
	var hasShare bool
	for _, r := range receivers {
		done += r.DonePerMinute
		if r.InPerMinute != nil {
			in += *r.InPerMinute
		}
		hasShare = hasShare || r.Keys(flow.Share) > 0 // such a key waits although slots are free
	}
	slots, busy := s.Slots(lane)
	remedy := Remedy{Advice: "To see what is occupying the slots:", Command: command.Running}
	if busy >= slots || hasShare {
		remedy = advise("More workers or slots will help, unless the destination is slow or at its limit. Run `"+command.Running+
			"` to see what is occupying the slots. To see how many you need:", command.SizeLive(lane))
	}
	since, deliveries, wait := wait(s, receivers...)
	found := Finding{
		Kind: Late, Receivers: keys, Explains: keys, Lane: lane, Since: since, Deliveries: deliveries,
		What:    fmt.Sprintf("%s %s late: %s", phrase.Receivers(keys), verb, wait),
		Details: []string{fmt.Sprintf("%s The lane is using %d of its %d worker slots.", ratesText(in, done, keys...), busy, slots)},
		Remedy:  remedy,
	}
	if l := links.In(s)[lane]; l.silent && busy == 0 && !stored.IsRabbitMQOutbox(keys[0]) {
		found.Remedy = Remedy{Command: command.Processes, Advice: "Your consumer may be busy with your own jobs. If it isn't, check " +
			"that it still reads the queue " + l.queue + ", and look for errors in its log. To list the workers:"}
		return found
	}
	found.Remedy.Advice = ownLaneAdvice(s, lane) + found.Remedy.Advice
	return found
}

// ownLaneAdvice is for a lane in which several receivers have work. More workers only shorten the wait behind another
// receiver's backlog, whereas a separate lane ends it.
func ownLaneAdvice(s *read.State, lane string) string {
	if len(read.Where(s.ReceiversOf(lane), func(r *read.Receiver) bool { return r.Due > 0 })) < 2 {
		return ""
	}
	return "A lane starts its oldest deliveries first, so if urgent work is waiting behind another receiver's, give it its own lane. "
}

// overdue reports the overdue work for which no cause is known.
func overdue(s *read.State, open []*read.Receiver) (found []Finding) {
	for _, r := range open {
		if !isOverdue(s, r) {
			continue
		}
		since, deliveries, _ := waitSinceDue(s, r)
		found = append(found, causeOf(r, Finding{
			Kind: Late, Since: since, Deliveries: max(1, deliveries), Stalled: true,
			What:    fmt.Sprintf(r.Nouns().Say("deliveries to %s are overdue: the oldest has been due since %s"), r.Name, s.Clock(since)),
			Details: []string{phrase.Brief(r.LastError)},
			Remedy: Remedy{
				Advice:  "Nothing is lost. Use `bridge show` on one of them to see why it is waiting. To list them:",
				Command: listOf(oldestStatus(r), r.Key).String(),
			},
		}))
	}
	return found
}

func oldestStatus(r *read.Receiver) waybill.Status {
	switch {
	case r.Oldest.Equal(r.QueuedSince):
		return waybill.Queued
	case r.Owed() == r.Running:
		return waybill.Running
	}
	return waybill.Pending
}
