package mysql

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// The default isolation level of MySQL is REPEATABLE READ. So a read in the program's transaction can miss rows that were
// committed after its snapshot, and a cancel would leave them. A read with a lock sees them, but it also locks gaps, and
// other producers would wait. Instead the store asks the side pool twice: for the committed rows, and for the rows with
// all uncommitted changes. Usually both agree. Otherwise only the transaction knows whether a change is its own.

// A view is the statement that selects the isolation level of a side connection.
type view string

const (
	committed   view = `SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED`
	uncommitted view = `SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED`
)

// aside returns the store on the side pool.
func (d *database) aside(v view) *database {
	return &database{shared: d.shared, timeout: d.timeout, view: v}
}

// hasSnapshot reports whether the store's reads can be out of date.
func (d *database) hasSnapshot() bool { return d.bound != nil && d.bound.programs }

// current returns what read would return at READ COMMITTED. It can change the order and exceed a limit.
func current[T any](d *database, idOf func(T) int64, read func(*database) ([]T, error)) ([]T, error) {
	if !d.hasSnapshot() {
		return read(d)
	}
	before, err := read(d.aside(committed))
	if err != nil {
		return nil, err
	}
	after, err := read(d.aside(uncommitted))
	if err != nil || reflect.DeepEqual(before, after) {
		return after, cmp.Or(err, d.bound.err)
	}
	own, err := read(d)
	return majority(byID(before, idOf), byID(after, idOf), byID(own, idOf)), err
}

// majority returns the rows that at least two views have, by id. A row has its committed values, unless the transaction
// sees the uncommitted ones.
func majority[T any](before, after, own map[int64]T) (found []T) {
	either := maps.Clone(before)
	maps.Copy(either, after)
	for _, id := range slices.Sorted(maps.Keys(either)) {
		old, inBefore := before[id]
		changed, inAfter := after[id]
		seen, inOwn := own[id]
		switch {
		case inAfter && inOwn && (!inBefore || reflect.DeepEqual(changed, seen)):
			found = append(found, changed)
		case inBefore && (inAfter || inOwn):
			found = append(found, old)
		}
	}
	return found
}

func byID[T any](all []T, idOf func(T) int64) map[int64]T {
	found := make(map[int64]T, len(all))
	for _, one := range all {
		found[idOf(one)] = one
	}
	return found
}

// search is query for rows that a step is about to change. They can come in any order.
func search[T any](s *step, idOf func(T) int64, read func(scan.Row, *T) error, text string, args ...any) ([]T, error) {
	if !s.db.hasSnapshot() {
		return query(s, read, text, args...)
	}
	if err := s.flush(); err != nil {
		return nil, err
	}
	return current(s.db, idOf, func(d *database) (found []T, err error) {
		err = d.Read(s.ctx, sqldb.Query(&found, read, text, args...))
		return found, err
	})
}

// searchIDs is search for a statement that returns ids. It sorts them.
func searchIDs(s *step, text string, args ...any) ([]int64, error) {
	ids, err := search(s, itself, scan.One[int64], text, args...)
	slices.Sort(ids)
	return ids, err
}

func itself(id int64) int64 { return id }
