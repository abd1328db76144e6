package mysql

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// InnoDB locks every row that a statement reads, so a statement that scans would have to wait for the uncommitted rows
// of producers, the transactions that are firing events. At REPEATABLE READ, locking a row that doesn't exist also
// locks the gap around it, and producers couldn't insert there. All writes to events, deliveries and the history
// therefore follow three rules:
//
//  1. Find rows without locks. Then lock them by primary key with the functions of this file, and check the condition
//     again.
//  2. In a statement that locks, use FORCE INDEX (PRIMARY), read a column that isn't in any index, and list fewer than
//     1,000 ids. Otherwise the server scans the table if it is small, whatever the hint says.
//  3. In the application's transaction, lock only rows that exist.
//
// TestNoStatementWaitsForAProducer checks each statement. Features follow the rules through sqldb.Selection.
//
// To avoid deadlocks, every call takes its locks in the same order: first keys (sorted as text), then events, and then
// deliveries or their history. The one exception is a replay, which only learns the keys of its new deliveries after it
// has locked the event.
//
// A fixed order isn't enough, because an application can replace several tasks in whatever order it likes. So an
// operator's action in the store's own transaction yields, as sqldb.Yield describes. It only blocks on its first lock.
// For any later one, it polls with SKIP LOCKED for about 0.1 seconds, so that InnoDB never sees it waiting. If the row
// is still locked by then, it rolls back and starts again.

// stopsAtItsEnd is a condition for a read of a range in an index of deliveries. If the index has all columns of a statement,
// InnoDB skips the uncommitted rows after the range before it notices the end. So each idle receiver would read the whole
// import of another one: 100 ms for 25,000 rows, instead of 0.4. A column outside the index prevents that.
const (
	stopsAtItsEnd        = ` AND max_attempts >= 0`
	requestsStopAtTheEnd = ` AND held_at <> 0` // the same for turn requests
)

// maxIDs limits the ids of a statement that locks.
const maxIDs = 500

// table is a table with the primary key id.
type table struct {
	name string
	// unindexed is a condition that is always true, on a column that is in no index.
	unindexed string
}

var (
	events       = table{"waybill_event", "version >= 0"}
	deliveries   = table{"waybill_delivery", "max_attempts >= 0"}
	history      = table{"waybill_history", "max_attempts >= 0"}
	turnRequests = table{"waybill_flow_note", "held_at <> 0"}
	keyRows      = table{"waybill_key", "created_at <> 0"}
)

const (
	skipLocked  = ` FOR UPDATE SKIP LOCKED`
	awaitLocked = ` FOR UPDATE`
)

// selection is the rows that a step locks, among those with some ids.
type selection struct {
	table
	columns   string
	condition string
	args      named.Args
	lock      string // skipLocked or awaitLocked
}

func (t table) byIDs() string { return ` WHERE id IN (@ids) AND ` + t.unindexed }

// lock returns the rows that it has locked, in the order of their ids.
func lock[T any](s *step, read func(scan.Row, *T) error, of selection, ids []int64) (locked []T, err error) {
	// The first lock can't be part of a deadlock. Waiting for it is the only way to get a key that is always in use.
	isFirst := len(ids) == 1 && !s.begun && (s.db.bound == nil || !s.db.bound.mayHoldLocks)
	if of.lock == awaitLocked && sqldb.Yields(s.ctx) && !s.db.hasSnapshot() && !isFirst {
		return lockSoon(s, read, of, ids)
	}
	text := `SELECT ` + of.columns + ` FROM ` + of.name + ` FORCE INDEX (PRIMARY)` + of.byIDs() + ` AND ` + of.condition +
		limitSQL(maxIDs) + of.lock // the program can have set sql_select_limit
	for some := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(ids))), maxIDs) {
		s.begin()
		found, err := query(s, read, text, of.args, named.Args{"ids": some})
		if err != nil {
			return nil, err
		}
		locked = append(locked, found...)
	}
	return locked, nil
}

// lockSoon is lock for an action that yields. It polls, because InnoDB finds a deadlock as soon as a wait begins.
func lockSoon[T any](s *step, read func(scan.Row, *T) error, of selection, ids []int64) ([]T, error) {
	of.lock = skipLocked
	for pause := 2 * time.Millisecond; pause < 200*time.Millisecond; pause *= 2 {
		locked, err := lock(s, read, of, ids)
		if err != nil || len(locked) == len(ids) {
			return locked, err
		}
		matching, err := searchIDs(s, `SELECT id FROM `+of.name+of.byIDs()+` AND `+of.condition, of.args, named.Args{"ids": ids})
		if err != nil || len(matching) == len(locked) {
			return locked, err
		}
		time.Sleep(pause / 2)
	}
	return nil, errKeyInUse
}

// action and inAction are step and inStep for an operator's action, which starts again if it meets a lock.
func (d *database) action(ctx context.Context, f func(*step) error) error {
	_, err := sqldb.Yield(ctx, d, d.longTimeout, func(ctx context.Context) (any, error) { return nil, d.step(ctx, f) })
	return err
}

func inAction[T any](ctx context.Context, d *database, what string, f func(*step) (T, error)) (T, error) {
	return sqldb.Yield(ctx, d, d.longTimeout, func(ctx context.Context) (T, error) { return inStep(ctx, d, what, f) })
}

// lockExisting is lock for the calls that a program can make in its transaction. There it first leaves out the rows that
// are gone or no longer match, because they would stay locked until the end of the transaction. Before that it starts
// the snapshot. From then on InnoDB keeps each deleted row, so the lock finds a record and not a gap.
func lockExisting[T any](s *step, read func(scan.Row, *T) error, of selection, ids []int64) (_ []T, err error) {
	if s.db.hasSnapshot() && len(ids) > 0 {
		s.begin()
		if _, err := query(s, scan.One[int64], `SELECT version FROM waybill_version`); err != nil {
			return nil, err
		}
		ids, err = searchIDs(s, `SELECT id FROM `+of.name+of.byIDs()+` AND @visible AND `+of.condition, of.args, named.Args{"ids": ids})
		if err != nil {
			return nil, err
		}
	}
	return lock(s, read, of, ids)
}

// update changes locked rows. No assignment may read a column that an earlier one sets, because the result would depend
// on the sql_mode.
func (s *step) update(t table, assignments string, args named.Args, ids ...int64) {
	assignments += `, session_id = @writer`
	for some := range slices.Chunk(ids, maxIDs) {
		s.change(`UPDATE `+t.name+` FORCE INDEX (PRIMARY) SET `+assignments+t.byIDs(), args, named.Args{"ids": some})
	}
}

// delete deletes locked rows. Only the form for several tables accepts FORCE INDEX.
func (s *step) delete(t table, ids ...int64) {
	for some := range slices.Chunk(ids, maxIDs) {
		s.change(`DELETE `+t.name+` FROM `+t.name+` FORCE INDEX (PRIMARY)`+t.byIDs(), named.Args{"ids": some})
	}
}

// insertAll runs a statement that ends with VALUES @rows. INSERT … SELECT would lock MariaDB's counter of the table.
func (s *step) insertAll(text string, rows [][]any) {
	for _, some := range chunksOf(rows) {
		s.change(text, named.Args{"rows": some})
	}
}

// chunksOf divides rows among statements that have less than safeSize, unless a single row has more.
func chunksOf(rows [][]any) (chunks [][][]any) {
	first, size := 0, 0
	for i, row := range rows {
		rowSize := sizeOf(row)
		if i > first && size+rowSize > safeSize {
			chunks, first, size = append(chunks, rows[first:i]), i, 0
		}
		size += rowSize
	}
	if first < len(rows) {
		chunks = append(chunks, rows[first:])
	}
	return chunks
}

// sizeOf returns more than the length of a row's values.
func sizeOf(row []any) (size int) {
	const ofExpression = 100
	for _, value := range row {
		size += ofExpression
		switch value := value.(type) {
		case name:
			size += 2 * len(value)
		case string:
			size += 2 * len(value)
		case *string:
			if value != nil {
				size += 2 * len(*value)
			}
		}
	}
	return size
}
