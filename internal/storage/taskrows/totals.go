package taskrows

import (
	"context"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Total describes the rows of one state.
type Total struct {
	Rows  int
	Sent  int       // how many of the Pending rows are queued, or are due again after a failure
	First time.Time // the earliest Entry.At of the Pending rows, or zero
}

// Totals counts the rows of a receiver in each state from Pending to Archived. It uses one statement, so a task that
// changes its state meanwhile is counted exactly once.
func Totals(ctx context.Context, db sqldb.Tables, receiver string) (map[State]Total, error) {
	sql := feature.SQL(db)
	// Each condition has its own aggregate, because MySQL would copy the rows of a union into a temporary table.
	queries := []string{
		`SELECT 'pending', 0, count(*), min(available_at), 0 FROM ` + sql.owed + isQueued,
		`SELECT 'pending', 0, count(*), NULL, 0 FROM ` + sql.dueAgain,
	}
	for _, state := range []State{Pending, Active, notDue, Archived} {
		_, from := sql.rowsOf(state)
		for _, c := range sql.conditions(state) {
			first, retries := `NULL`, `0`
			switch state {
			case Pending:
				first = `min(` + c.At + `)`
			case notDue:
				retries = `count(CASE WHEN ` + anyOf(sql.conditions(Retry)) + ` THEN 1 END)`
			}
			queries = append(queries, `SELECT '`+string(state)+`', count(*), 0, `+first+`, `+retries+` FROM `+from+c.SQL)
		}
	}
	type part struct {
		Total
		state   string
		retries int
	}
	read := func(r scan.Row, p *part) error {
		return r.Scan(&p.state, &p.Rows, &p.Sent, scan.Time(&p.First), &p.retries)
	}
	text := strings.Join(queries, ` UNION ALL `)
	parts, err := sqldb.Find(ctx, db.Searching(), "count tasks", read, text, named.Args{"receiver": receiver})
	totals, retries := map[State]Total{}, 0
	for _, p := range parts {
		sum := totals[State(p.state)]
		totals[State(p.state)] = Total{sum.Rows + p.Rows, sum.Sent + p.Sent, clock.EarliestSet(sum.First, p.First)}
		retries += p.retries
	}
	totals[Scheduled], totals[Retry] = Total{Rows: totals[notDue].Rows - retries}, Total{Rows: retries}
	return totals, err
}

// Receivers returns the receivers that have owed or failed rows. It jumps from one receiver to the next in the index of
// the pending rows, so a backlog doesn't slow it down.
func Receivers(ctx context.Context, db sqldb.Tables) ([]string, error) {
	return sqldb.Find(ctx, db, "list queues", scan.One[string], feature.SQL(db).receivers)
}
