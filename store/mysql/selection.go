package mysql

import (
	"cmp"
	"maps"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// This file lets the features with tables follow the rules of lock.go.

// runAll is run for the statements of features.
func (s *step) runAll(statements []sqldb.Statement) (err error) {
	for _, statement := range statements {
		switch {
		case statement.Locks != nil:
			err = s.lockNames(statement.Locks)
		case statement.Rows != nil:
			err = s.queueForRows(statement)
		default:
			s.queue(statement)
		}
		if err != nil {
			return err
		}
	}
	return s.flush()
}

// queueForRows finds and locks the rows of a statement with a sqldb.Selection.
func (s *step) queueForRows(statement sqldb.Statement) error {
	of := selection{table{statement.Rows.Table, statement.Rows.Unindexed}, `id`, statement.Rows.Condition, named.Args{}, s.db.lockSQL(statement.Rows.Lock)}
	for _, args := range statement.Args {
		maps.Copy(of.args, args.(named.Args))
	}
	ids, err := searchIDs(s, statement.Rows.Find, of.args)
	if err != nil {
		return err
	}
	delete(of.args, "ids") // the lock has its own
	locked, err := lockExisting(s, scan.One[int64], of, ids)
	if err != nil {
		return err
	}
	if statement.Each != nil {
		statement.Reset()
	}
	for some := range slices.Chunk(locked, maxIDs) {
		args := []any{of.args, named.Args{"locked": some}}
		if statement.Each != nil {
			text := `SELECT ` + cmp.Or(statement.Rows.Columns, `id`) + ` FROM ` + of.name + ` FORCE INDEX (PRIMARY)
 WHERE id IN (@locked) AND ` + of.unindexed + ` ORDER BY id` + limitSQL(maxIDs) + s.currentRead(of)
			s.queue(sqldb.Statement{Text: text, Args: args, Reset: func() {}, Each: statement.Each})
		}
		if statement.Text != "" {
			s.change(statement.Text, args...)
		}
	}
	return nil
}

func (d *database) lockSQL(lock sqldb.RowLock) string {
	switch {
	case lock == sqldb.SkipLocked:
		return skipLocked
	case lock == sqldb.AwaitLocked:
		return awaitLocked
	case d.server.Load().isMariaDB:
		return ` LOCK IN SHARE MODE`
	}
	return ` FOR SHARE`
}

// currentRead ends a read of locked rows, which can be newer than a snapshot.
func (s *step) currentRead(of selection) string {
	if s.db.hasSnapshot() {
		return of.lock
	}
	return ``
}

func (s *step) lockNames(names []string) error {
	keys := column(names, func(name string) store.Key { return store.Key{Place: namedLock, Text: name} })
	return s.lockKeyRowsWith(keys, s.lockAtOnce, nil)
}
