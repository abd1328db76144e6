package find

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops/internal/phrase"
	"github.com/waybill-go/waybill/ops/internal/read"
	"github.com/waybill-go/waybill/store"
)

// stuck finds deliveries that have been due for ten minutes, and names the step that does not happen.
func stuck(s *read.State, open []*read.Receiver) (found []problem.Finding) {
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
		found = append(found, causeOf(r, problem.Finding{
			Kind: problem.Late, Since: r.Oldest, Deliveries: max(1, r.Waiting+r.Retrying), Stalled: true,
			What:    fmt.Sprintf("deliveries to %s make no progress, the oldest due since %s", r.Name, s.Clock(r.Oldest)),
			Details: []string{cause},
			Remedy: problem.Remedy{
				Advice:  "nothing is lost, and the logs have details; this lists them:",
				Command: command.List(status, r.Key),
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
		return fmt.Sprintf("%d runs of delivery %d ended without an outcome: workers crash, or cannot record it",
			row.LostRuns, row.ID)
	case row.Status == waybill.Running && age >= read.PersistentAfter:
		return fmt.Sprintf("%s left delivery %d without an outcome, with a lease until %s",
			phrase.ProcessName(row.ClaimedBy), row.ID, s.Clock(row.LeaseEndsAt))
	}
	return ""
}

// missingStep is for old deliveries that wait although slots are free, and not in a backlog that moves.
func missingStep(s *read.State, r *read.Receiver) (waybill.Status, string) {
	slots, busy := s.Slots(r.Lane)
	waitsForSlot := slots > 0 && (busy >= slots || !s.HasWorked(r.Lane, read.RestartTime))
	if waitsForSlot || r.BacklogMoves || waitsInEmptyQueue(s, r, read.GraceTime) { // lostMessages reports the last
		return "", ""
	}
	queueStalls := r.Flow == nil || hasMessageOlderThan(s, r, read.GraceTime)
	hasOtherWait := r.Retrying > 0 || r.IsLimited() || (r.Queued > 0 && !queueStalls)
	switch {
	case queueStalls && s.IsOlder(r.QueuedSince, read.PersistentAfter):
		return waybill.Queued, cmp.Or(queueError(s, r.Lane),
			"no worker takes their messages: the queue is paused or loses them, or workers cannot use it or the rows")
	case hasOtherWait || !s.IsOlder(r.PendingSince, read.PersistentAfter):
		return "", ""
	case s.WaitsFor(r, read.RestartTime):
		return waybill.Pending, "no relay claims them: their rows are locked, or the database or the queue refuses them"
	}
	return waybill.Pending, "they are released again and again: the queue rejects their messages, or workers cannot run them"
}
