package mysql

import (
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// The default isolation level of MySQL is REPEATABLE READ. So a read in the program's transaction can miss rows that were
// committed after its snapshot, and a cancel would leave them. A read with a lock sees them, but it also locks gaps, and
// other producers would wait. So the store reads on the side pool instead, and combines two views: the committed rows,
// and the uncommitted rows that have the transaction's connection in their column session_id.

// A view is the statement that selects the isolation level of a side connection.
type view string

const (
	committed   view = `SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED`
	uncommitted view = `SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED`
)

// thisSession is the value of session_id in each write.
var thisSession = expression{format: `CONNECTION_ID()`}

// aside returns the store on the side pool.
func (d *database) aside(v view) *database {
	return &database{shared: d.shared, timeout: d.timeout, pool: d.pools.side, view: v}
}

// hasSnapshot reports whether the store's reads can be out of date.
func (d *database) hasSnapshot() bool { return d.bound != nil && d.bound.programs }

// ownChanges returns the view in which the condition @visible selects the rows that a session has written.
func (d *database) ownChanges(ctx context.Context, of session) (*database, error) {
	own := d.aside(uncommitted)
	err := of.on.QueryRowContext(ctx, `SELECT CONNECTION_ID()`).Scan(&own.onlySession)
	return own, explainTx(err)
}

// current returns what read would return at READ COMMITTED, by id. The statement of read must have the condition
// @visible. The result can exceed its limit, and can have rows that the transaction has deleted.
func current[T any](ctx context.Context, d *database, idOf func(T) int64, read func(*database) ([]T, error)) ([]T, error) {
	if !d.hasSnapshot() {
		return read(d)
	}
	own, err := d.ownChangesOfTx(ctx)
	if err != nil {
		return nil, err
	}
	before, err := read(d.aside(committed))
	if err != nil {
		return nil, err
	}
	changed, err := read(own)
	found := byID(append(before, changed...), idOf)
	return column(slices.Sorted(maps.Keys(found)), func(id int64) T { return found[id] }), err
}

func (d *database) ownChangesOfTx(ctx context.Context) (*database, error) {
	if d.bound.err != nil {
		return nil, d.bound.err
	}
	return d.ownChanges(ctx, session{on: d.bound.tx})
}

// currentDeliveries is current without the committed rows of deliveries that the transaction has settled or reopened. It
// raises the limit of read if it drops some, because a short result would mean that there are no more.
func currentDeliveries[T any](
	ctx context.Context, d *database, idOf func(T) int64, limit int, read func(in *database, limit int) ([]T, error),
) ([]T, error) {
	limit = rows.Limit(limit)
	return current(ctx, d, idOf, func(in *database) ([]T, error) {
		for raised := limit; ; {
			found, err := read(in, raised)
			if err != nil || len(found) == 0 || !d.hasSnapshot() || in.view != committed {
				return found, err
			}
			own, err := d.ownChangesOfTx(ctx)
			if err != nil {
				return nil, err
			}
			moved, err := own.findMoved(ctx, column(found, idOf))
			isAll := limit < 0 || len(found) < raised
			found = slices.DeleteFunc(found, func(one T) bool { return moved[idOf(one)] })
			if err != nil || isAll || len(found) >= limit {
				return found, err
			}
			raised *= 2
		}
	})
}

const settledSQL = `
SELECT delivery_id FROM waybill_history FORCE INDEX (by_delivery) WHERE delivery_id IN (@ids) AND @visible AND ` + isSettled

const movedSQL = settledSQL + `
 UNION ALL
SELECT id FROM waybill_delivery AS d FORCE INDEX (PRIMARY)
 WHERE id IN (@ids) AND @visible
   AND (SELECT 1 FROM waybill_history FORCE INDEX (by_delivery)
         WHERE delivery_id = d.id AND @visible AND retried_at IS NOT NULL LIMIT 1) IS NOT NULL`

func (d *database) findMoved(ctx context.Context, ids []int64) (map[int64]bool, error) {
	found, err := sqldb.Find(ctx, d, "look for the changes of the transaction", scan.One[int64], movedSQL, named.Args{"ids": ids})
	moved := map[int64]bool{}
	for _, id := range found {
		moved[id] = true
	}
	return moved, err
}

// byID keeps the last of several values with the same id.
func byID[T any](all []T, idOf func(T) int64) map[int64]T {
	found := make(map[int64]T, len(all))
	for _, one := range all {
		found[idOf(one)] = one
	}
	return found
}

// queryIn is query in one view of current.
func queryIn[T any](s *step, in *database, read func(scan.Row, *T) error, text string, args ...any) (found []T, err error) {
	if in == s.db {
		return query(s, read, text, args...)
	}
	if err := s.flush(); err != nil { // the view must have the writes of the step
		return nil, err
	}
	err = in.Read(s.ctx, sqldb.Query(&found, read, text, args...))
	return found, err
}

// search is query for rows that a step is about to lock. See current.
func search[T any](s *step, idOf func(T) int64, read func(scan.Row, *T) error, text string, args ...any) ([]T, error) {
	return current(s.ctx, s.db, idOf, func(in *database) ([]T, error) { return queryIn(s, in, read, text, args...) })
}

// searchIDs is search for a statement that returns ids. It sorts them.
func searchIDs(s *step, text string, args ...any) ([]int64, error) {
	ids, err := search(s, itself, scan.One[int64], text, args...)
	slices.Sort(ids)
	return ids, err
}

// searchOwed returns the ids of the newest owed deliveries that match a filter and a condition.
func (s *step) searchOwed(filter store.Filter, condition string) ([]int64, error) {
	var args rows.Where
	text := `SELECT id FROM ` + s.db.owedRows(filter, &args) + ` AND ` + condition + ` ORDER BY id DESC`
	ids, err := currentDeliveries(s.ctx, s.db, itself, filter.Limit, func(in *database, limit int) ([]int64, error) {
		return queryIn(s, in, scan.One[int64], text+limitSQL(limit), args.Args...)
	})
	slices.Sort(ids)
	slices.Reverse(ids)
	return cut(ids, filter.Limit), err
}

func itself(id int64) int64 { return id }
