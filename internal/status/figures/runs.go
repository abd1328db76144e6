package figures

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// The history has no index on its receiver or its time, because every delivery would pay for one. But its ids grow with
// the time, so a binary search by id finds where a period begins. Runs divides the ids from there on into equal parts, and
// reads a limited number of rows from each. That covers a small history completely, and costs the same on one of any size.

// ScannedRuns is how many rows of the history one call of Runs reads at most. Tests lower it.
var ScannedRuns int64 = 40_000

// sampledParts is two for each hour of a week.
const sampledParts = 336

// Run is an attempt that a worker has run, and that wasn't cancelled.
type Run struct {
	Attempts                int // with this one
	DueAt, TakenAt, EndedAt time.Time
}

// Runs returns the runs of receivers that have ended since a time, and perhaps a few earlier ones. If the history is too
// large for that, it returns an evenly spread sample.
func (t Table) Runs(ctx context.Context, receivers []string, since time.Time) (runs []Run, sampled bool, err error) {
	ranges, err := t.Ranges(ctx, since)
	if len(ranges) == 0 {
		return nil, false, err
	}
	ids, count := ranges[0], int64(1)
	if sampled = ids.Len() > ScannedRuns; sampled {
		count = sampledParts
	}
	read := func(r scan.Row, run *Run) error {
		return r.Scan(&run.Attempts, scan.Time(&run.DueAt), scan.Time(&run.TakenAt), scan.Time(&run.EndedAt))
	}
	parts := make([][]Run, count)
	var statements []sqldb.Statement
	for i := range count {
		from, to := ids.From+ids.Len()*i/count, ids.From+ids.Len()*(i+1)/count
		args := named.Args{"receivers": receivers, "from": from, "to": to, "limit": ScannedRuns / count}
		statements = append(statements, sqldb.Query(&parts[i], read, t.sql().runs.between, args))
	}
	if err := t.db.Searching().Read(ctx, statements...); err != nil {
		return nil, false, fmt.Errorf("read runs from the history: %w", err)
	}
	return slices.Concat(parts...), sampled, nil
}

// mark is a row of the history whose time is known.
type mark struct {
	id int64
	at time.Time
}

func readMark(r scan.Row, m *mark) error { return r.Scan(&m.id, scan.Time(&m.at)) }

// findIDs returns, for each time, the id of the first row that has ended since then. end follows the last row. The
// searches advance together, so that each step of all of them is one read.
func (t Table) findIDs(ctx context.Context, times []time.Time) (starts []int64, end int64, err error) {
	last, err := sqldb.Find(ctx, t.db.PlannedForArgs(), "read its end", readMark, t.sql().runs.last)
	if len(last) == 0 {
		return nil, 0, err
	}
	end = last[0].id + 1
	starts = slices.Repeat([]int64{end}, len(times))
	before := make([]int64, len(times)) // the rows below these ids have ended earlier
	for step := int64(1) << bits.Len64(uint64(end)); step > 0; step /= 2 {
		found := map[int64]*[]mark{}
		var statements []sqldb.Statement
		for i := range times {
			if id := before[i] + step - 1; found[id] == nil {
				found[id] = new([]mark)
				statements = append(statements, sqldb.Query(found[id], readMark, t.sql().runs.next, named.Args{"id": id}))
			}
		}
		if err := t.db.PlannedForArgs().Read(ctx, statements...); err != nil {
			return nil, 0, err
		}
		for i, at := range times {
			switch next := *found[before[i]+step-1]; {
			case len(next) == 0 || next[0].id >= end:
			case next[0].at.Before(at):
				before[i] += step
			default:
				starts[i] = next[0].id
			}
		}
	}
	return starts, end, nil
}

// runStatements are the texts of Runs.
type runStatements struct{ last, next, between string }

// runsSQL gets the name of the history with any hint for its primary key, and the condition that follows the receiver.
func runsSQL(history, inReceivers string) runStatements {
	return runStatements{
		last: `SELECT id, ended_at FROM ` + history + ` ORDER BY id DESC LIMIT 1`,
		next: `SELECT id, ended_at FROM ` + history + ` WHERE id >= @id ORDER BY id LIMIT 1`,

		// The limit counts the rows of all receivers, so that a rare receiver doesn't make the statement read on.
		between: `
SELECT attempts, due_at, taken_at, ended_at
  FROM (SELECT receiver, outcome, attempts, due_at, taken_at, ended_at FROM ` + history + `
         WHERE id >= @from AND id < @to ORDER BY id LIMIT @limit) AS scanned
 WHERE taken_at IS NOT NULL AND outcome <> 'cancelled' AND receiver` + inReceivers,
	}
}
