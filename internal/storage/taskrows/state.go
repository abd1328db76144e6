package taskrows

import (
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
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

	notDue State = "not due" // Scheduled or Retry, which no index tells apart
)

// Condition selects rows with one index. At is the column by which they are listed.
type Condition struct{ SQL, At string }

// Conditions is StateOf in PostgreSQL's SQL. A row has the state if it meets one of them.
// The available_at of a row that waits for the turn of its key is between the two times.
func (s State) Conditions(heldFrom, heldUntil string) []Condition {
	return s.conditions(`now()`, heldFrom, heldUntil)
}

// conditionsInMicroseconds is Conditions for SQLite and MySQL.
func conditionsInMicroseconds(state State) []Condition {
	return state.conditions(`@now`, stored.MicrosOwnKey, stored.MicrosEndKey)
}

const isQueued = `status = 'claimed' AND taken_at IS NULL`

func (s State) conditions(now, heldFrom, heldUntil string) []Condition {
	held := `available_at > ` + heldFrom + ` AND available_at < ` + heldUntil
	later := `status = 'pending' AND available_at > ` + now + ` AND NOT (` + held + `)`
	switch s {
	case Pending:
		return []Condition{
			{`status = 'pending' AND available_at <= ` + now, "available_at"},
			{isQueued, "available_at"},
			{`status = 'pending' AND ` + held + ` AND due_at <= ` + now, "due_at"},
		}
	case Active:
		return []Condition{{`status = 'claimed' AND taken_at IS NOT NULL`, "available_at"}}
	case Scheduled:
		return []Condition{
			{later + ` AND due_at > ` + now, "available_at"},
			{`status = 'pending' AND ` + held + ` AND due_at > ` + now, "due_at"},
		}
	case notDue:
		return []Condition{{later, "available_at"}, {`status = 'pending' AND ` + held + ` AND due_at > ` + now, "due_at"}}
	case Retry:
		return []Condition{{later + ` AND due_at <= ` + now, "available_at"}}
	}
	outcome, _ := s.Outcome()
	return []Condition{{`outcome = '` + outcome + `' AND retried_at IS NULL`, "ended_at"}}
}

// SQL returns one condition for all rows of the state.
func (s State) SQL(heldFrom, heldUntil string) string {
	return anyOf(s.Conditions(heldFrom, heldUntil))
}

func anyOf(conditions []Condition) string {
	var all []string
	for _, condition := range conditions {
		all = append(all, condition.SQL)
	}
	return strings.Join(all, ` OR `)
}

// Settled reports whether such rows are in the history.
func (s State) Settled() bool { return s == Archived || s == Completed || s == Deleted }

// Outcome returns what the history records for a settled state.
func (s State) Outcome() (outcome, answer string) {
	switch s {
	case Archived:
		return string(waybill.Failed), stored.ArchivedAnswer
	case Completed:
		return string(waybill.Succeeded), ""
	}
	return string(waybill.Cancelled), stored.DeletedAnswer
}

// Retried returns how often a task was retried. Asynq does not count the run that settled it.
func Retried(status waybill.Status, attempts int, takenAt time.Time) int {
	if status.Settled() && !takenAt.IsZero() {
		return max(0, attempts-1)
	}
	return attempts
}

// RetriedSQL is Retried for a row of the history.
const RetriedSQL = `CASE WHEN taken_at IS NOT NULL AND attempts > 0 THEN attempts - 1 ELSE attempts END`
