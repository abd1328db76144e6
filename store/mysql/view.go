package mysql

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// A read in the program's transaction can have an old snapshot, and a read with a lock would also lock gaps. So the store
// reads on another connection, and combines two views: the committed rows, and the uncommitted rows that the transaction
// itself has written. It never trusts another uncommitted row, because a server may be rolling that back after a crash.

// A view is the statement that selects the isolation level of a connection.
type view string

const (
	committed   view = `SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED`
	uncommitted view = `SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED`
)

// callKind decides which connection a call gets.
type callKind int

const (
	ownCall    callKind = iota
	sideSearch          // is made during a transaction, and can read many rows
	sideLookup          // is made during a transaction, reads few rows, and is safe to repeat
)

// aside returns the store on another connection than that of its step.
func (d *database) aside(v view) *database {
	return &database{shared: d.shared, timeout: d.timeout, call: sideSearch, view: v}
}

// lookup is aside for the rows of keys and subscriptions.
func (d *database) lookup(v view) *database {
	return &database{shared: d.shared, timeout: d.timeout, call: sideLookup, view: v}
}

// hasSnapshot reports whether the store's reads can be out of date.
func (d *database) hasSnapshot() bool { return d.bound != nil && d.bound.programs }

// ownChanges returns the view in which the condition @visible selects the rows that the transaction has written. It returns
// nil if there are none. The view refuses a statement without that condition.
func (d *database) ownChanges(in func(view) *database) *database {
	if !d.hasSnapshot() || !d.bound.writer.hasWritten.Load() {
		return nil
	}
	own := in(uncommitted)
	own.onlyWriter = d.bound.writer.id
	return own
}

// current returns what read would return at READ COMMITTED, by id. The statement of read must have the condition
// @visible. The result can exceed its limit, and can have rows that the transaction has deleted.
func current[T any](d *database, idOf func(T) int64, read func(*database) ([]T, error)) ([]T, error) {
	if !d.hasSnapshot() {
		return read(d)
	}
	if d.bound.err != nil {
		return nil, d.bound.err
	}
	all, err := read(d.aside(committed))
	if own := d.ownChanges(d.aside); own != nil && err == nil {
		var changed []T
		changed, err = read(own)
		all = append(all, changed...)
	}
	found := byID(all, idOf)
	return column(slices.Sorted(maps.Keys(found)), func(id int64) T { return found[id] }), err
}

// currentDeliveries is current without the committed rows of deliveries that the transaction has settled or reopened. It
// raises the limit of read if it drops some, because a short result would mean that there are no more.
func currentDeliveries[T any](
	ctx context.Context, d *database, idOf func(T) int64, limit int, read func(in *database, limit int) ([]T, error),
) ([]T, error) {
	limit = rows.Limit(limit)
	return current(d, idOf, func(in *database) ([]T, error) {
		for raised := limit; ; {
			found, err := read(in, raised)
			own := d.ownChanges(d.aside)
			if err != nil || len(found) == 0 || own == nil || in.view != committed {
				return found, err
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
	return current(s.db, idOf, func(in *database) ([]T, error) { return queryIn(s, in, read, text, args...) })
}

// searchIDs is search for a statement that returns ids. It sorts them.
func searchIDs(s *step, text string, args ...any) ([]int64, error) {
	ids, err := search(s, itself, scan.One[int64], text, args...)
	slices.Sort(ids)
	return ids, err
}

// keyedRow is an owed delivery with its unique keys.
type keyedRow struct {
	id   int64
	keys [2]string
}

// searchOwed returns the newest owed deliveries that match a filter and a condition.
func (s *step) searchOwed(filter store.Filter, condition string) ([]keyedRow, error) {
	var args rows.Where
	text := `SELECT id, COALESCE(unique_key_1, ''), COALESCE(unique_key_2, '') FROM ` + s.db.owedRows(filter, &args) +
		` AND ` + condition + ` ORDER BY id DESC`
	read := func(r scan.Row, k *keyedRow) error { return r.Scan(&k.id, &k.keys[0], &k.keys[1]) }
	idOf := func(k keyedRow) int64 { return k.id }
	found, err := currentDeliveries(s.ctx, s.db, idOf, filter.Limit, func(in *database, limit int) ([]keyedRow, error) {
		return queryIn(s, in, read, text+limitSQL(limit), args.Args...)
	})
	slices.SortFunc(found, func(a, b keyedRow) int { return cmp.Compare(b.id, a.id) })
	return cut(found, filter.Limit), err
}

func itself(id int64) int64 { return id }
