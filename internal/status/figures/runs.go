package figures

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// The history has no index on its receiver or its time, because every delivery would pay for one. But its ids grow with
// the time, so a few thousand lookups by id find where each minute begins. Runs then reads a limited number of rows from
// each of those places. That covers a small history completely, and costs the same on a history of any size.

// ScannedRuns is how many rows of the history one call of Runs reads at most. Tests lower it.
var ScannedRuns int64 = 40_000

const (
	searchRounds   = 10 // a history without large holes needs 3 or 4
	probesPerRound = 1500
	bisectedGaps   = 4  // in each round
	closeEnough    = 16 // ids
)

// Run is an attempt that a worker has run, and that wasn't cancelled.
type Run struct {
	Attempts                int // with this one
	DueAt, TakenAt, EndedAt time.Time
}

// Runs returns the runs of receivers that ended from the first of the sorted times onwards, and perhaps a few earlier
// ones. If the history is too large for that, it returns only the first runs after each time, and sampled is true.
func (t Table) Runs(ctx context.Context, receivers []string, times []time.Time) (runs []Run, sampled bool, err error) {
	starts, end, err := t.findIDs(ctx, times)
	if err != nil {
		return nil, false, fmt.Errorf("find times in the history: %w", err)
	}
	starts = slices.Compact(append(starts, end))
	var lengths []int64
	for i := range len(starts) - 1 {
		lengths = append(lengths, starts[i+1]-starts[i])
	}
	limit := fairShare(lengths, ScannedRuns)
	read := func(r scan.Row, run *Run) error {
		return r.Scan(&run.Attempts, scan.Time(&run.DueAt), scan.Time(&run.TakenAt), scan.Time(&run.EndedAt))
	}
	parts := make([][]Run, len(lengths))
	var statements []sqldb.Statement
	for i := 0; i < len(lengths); i++ {
		from := starts[i]
		for i+1 < len(lengths) && lengths[i] <= limit { // one statement continues until it has to skip rows
			i++
		}
		sampled = sampled || lengths[i] > limit
		args := named.Args{"receivers": receivers, "from": from, "to": starts[i+1], "limit": starts[i] - from + limit}
		statements = append(statements, sqldb.Query(&parts[i], read, t.sql().runs.between, args))
	}
	if len(statements) > 0 {
		if err := t.db.Searching().Read(ctx, statements...); err != nil {
			return nil, false, fmt.Errorf("read runs from the history: %w", err)
		}
	}
	return slices.Concat(parts...), sampled, nil
}

// fairShare returns the largest limit at which the lengths, each cut to it, add up to no more than total.
func fairShare(lengths []int64, total int64) int64 {
	left := total
	for i, length := range slices.Sorted(slices.Values(lengths)) {
		if share := left / int64(len(lengths)-i); length > share {
			return share
		}
		left -= length
	}
	return total
}

// mark is a row of the history whose time is known.
type mark struct {
	id int64
	at time.Time
}

// search has the marks that have been found so far, by id.
type search struct {
	marks     []mark
	afterHole map[int64]bool // there is no row between this mark and the previous one
}

// next returns the index of the first mark at or after a time.
func (s *search) next(at time.Time) int {
	i, _ := slices.BinarySearchFunc(s.marks, at, func(m mark, at time.Time) int { return m.at.Compare(at) })
	return i
}

// gap is the ids between two marks.
type gap struct{ low, high int64 }

// gaps returns the places that enclose a time and are still too wide, widest first.
func (s *search) gaps(times []time.Time) (all []gap) {
	for _, at := range times {
		if i := s.next(at); i > 0 && i < len(s.marks) && !s.afterHole[s.marks[i].id] {
			all = append(all, gap{s.marks[i-1].id, s.marks[i].id})
		}
	}
	all = slices.DeleteFunc(slices.Compact(all), func(g gap) bool { return g.high-g.low <= closeEnough })
	slices.SortFunc(all, func(a, b gap) int { return cmp.Compare(b.high-b.low, a.high-a.low) })
	return all
}

func readMark(r scan.Row, m *mark) error { return r.Scan(&m.id, scan.Time(&m.at)) }

// findIDs returns, for each time, an id shortly before the first row that ended at that time. end follows the last row.
func (t Table) findIDs(ctx context.Context, times []time.Time) (starts []int64, end int64, err error) {
	s := search{afterHole: map[int64]bool{}}
	if s.marks, err = sqldb.Find(ctx, t.db.PlannedForArgs(), "read its ends", readMark, t.sql().runs.ends); len(s.marks) == 0 {
		return nil, 0, err
	}
	for range searchRounds {
		gaps := s.gaps(times)
		if len(gaps) == 0 {
			break
		}
		if err := t.narrow(ctx, &s, gaps); err != nil {
			return nil, 0, err
		}
	}
	for _, at := range times {
		if i := s.next(at); i == 0 || (i < len(s.marks) && s.afterHole[s.marks[i].id]) {
			starts = append(starts, s.marks[i].id)
		} else {
			starts = append(starts, s.marks[i-1].id+1)
		}
	}
	return starts, s.marks[len(s.marks)-1].id + 1, nil
}

// narrow adds marks inside gaps. One statement looks up evenly spaced ids in all of them, but finds nothing where a prune
// has left a hole. So the widest gaps also get a statement each, for the rows on both sides of their middle.
func (t Table) narrow(ctx context.Context, s *search, gaps []gap) error {
	var ids []int64
	for _, g := range gaps {
		step := max(closeEnough/2, (g.high-g.low)/int64(1+probesPerRound/len(gaps)))
		for id := g.low + step; id < g.high; id += step {
			ids = append(ids, id)
		}
	}
	found := make([][]mark, 1+min(len(gaps), bisectedGaps))
	statements := []sqldb.Statement{sqldb.Query(&found[0], readMark, t.sql().runs.marks, named.Args{"ids": ids})}
	for i, g := range gaps[:len(found)-1] {
		middle := named.Args{"id": g.low + (g.high-g.low)/2}
		statements = append(statements, sqldb.Query(&found[1+i], readMark, t.sql().runs.around, middle))
	}
	if err := t.db.PlannedForArgs().Read(ctx, statements...); err != nil {
		return err
	}
	for _, pair := range found[1:] {
		if len(pair) == 2 {
			s.afterHole[max(pair[0].id, pair[1].id)] = true
		}
	}
	s.marks = append(s.marks, slices.Concat(found...)...)
	slices.SortFunc(s.marks, func(a, b mark) int { return cmp.Compare(a.id, b.id) })
	return nil
}

// runStatements are the texts of Runs.
type runStatements struct{ ends, marks, around, between string }

// runsSQL gets the name of the history with any hint for its primary key, and the conditions that follow a column.
func runsSQL(history, inIDs, inReceivers string) runStatements {
	return runStatements{
		ends: `
SELECT * FROM (SELECT id, ended_at FROM ` + history + ` ORDER BY id LIMIT 1) AS oldest
 UNION ALL
SELECT * FROM (SELECT id, ended_at FROM ` + history + ` ORDER BY id DESC LIMIT 1) AS newest
 ORDER BY id`,

		around: `
SELECT * FROM (SELECT id, ended_at FROM ` + history + ` WHERE id < @id ORDER BY id DESC LIMIT 1) AS earlier
 UNION ALL
SELECT * FROM (SELECT id, ended_at FROM ` + history + ` WHERE id >= @id ORDER BY id LIMIT 1) AS later`,

		marks: `SELECT id, ended_at FROM ` + history + ` WHERE id` + inIDs,

		// The limit counts the rows of all receivers, so that a rare receiver doesn't make the statement read on.
		between: `
SELECT attempts, due_at, taken_at, ended_at
  FROM (SELECT receiver, outcome, attempts, due_at, taken_at, ended_at FROM ` + history + `
         WHERE id >= @from AND id < @to ORDER BY id LIMIT @limit) AS scanned
 WHERE taken_at IS NOT NULL AND outcome <> 'cancelled' AND receiver` + inReceivers,
	}
}
