package taskrows

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// State is the state of a row in Asynq's terms.
type State string

const (
	Pending   State = "pending"
	Active    State = "active"
	Scheduled State = "scheduled"
	Retry     State = "retry"
	Archived  State = "archived"
	Completed State = "completed" // no index lists these rows
	Deleted   State = "deleted"
)

// ArchivedAnswer is the answer of a delivery that Move has archived.
const ArchivedAnswer = "archived"

// StateOf returns the state of a delivery at a time of the database.
func StateOf(d store.Delivery, now time.Time) State {
	switch {
	case d.Status == waybill.Running:
		return Active
	case d.Status == waybill.Failed:
		return Archived
	case d.Status == waybill.Succeeded:
		return Completed
	case d.Status == waybill.Cancelled:
		return Deleted
	case !d.AvailableAt.After(now):
		return Pending
	case d.DueAt.After(now):
		return Scheduled
	}
	return Retry
}

// Conditions is StateOf in SQL. A row has the state if it meets one of them. Each matches one index.
// The available_at of a row that waits for the turn of its key is between the two times.
func (s State) Conditions(heldFrom, heldUntil string) []string {
	held := `available_at > ` + heldFrom + ` AND available_at < ` + heldUntil
	switch s {
	case Pending:
		return []string{
			`status = 'pending' AND available_at <= now()`, `status = 'claimed' AND taken_at IS NULL`,
			`status = 'pending' AND ` + held + ` AND due_at <= now()`,
		}
	case Active:
		return []string{`status = 'claimed' AND taken_at IS NOT NULL`}
	case Scheduled:
		return []string{`status = 'pending' AND available_at > now() AND due_at > now()`}
	case Retry:
		return []string{`status = 'pending' AND available_at > now() AND due_at <= now() AND NOT (` + held + `)`}
	}
	outcome, _ := s.Outcome()
	return []string{`outcome = '` + outcome + `' AND retried_at IS NULL`}
}

// AtSQL returns the column by which owed rows are listed. Pending ones keep the order of their index.
func (s State) AtSQL(nextAttempt string) string {
	if s == Scheduled {
		return nextAttempt
	}
	return "available_at"
}

// Settled reports whether such rows are in the history.
func (s State) Settled() bool { return s == Archived || s == Completed || s == Deleted }

// Outcome returns what the history records for a settled state.
func (s State) Outcome() (outcome, answer string) {
	switch s {
	case Archived:
		return string(waybill.Failed), ArchivedAnswer
	case Completed:
		return string(waybill.Succeeded), ""
	}
	return string(waybill.Cancelled), ""
}

// Retried returns how often a task was retried. Asynq does not count the run that settled it.
func Retried(d store.Delivery) int {
	if d.Status.Settled() && !d.TakenAt.IsZero() {
		return max(0, d.Attempts-1)
	}
	return d.Attempts
}

// RetriedSQL is Retried for a row of the history.
const RetriedSQL = `CASE WHEN taken_at IS NOT NULL AND attempts > 0 THEN attempts - 1 ELSE attempts END`
