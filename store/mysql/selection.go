package mysql

import (
	"maps"
	"slices"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// This file lets the features with tables follow the rules of lock.go.

// runAll is run for the statements of features.
func (s *step) runAll(statements []sqldb.Statement) error {
	for _, statement := range statements {
		if statement.Steps == nil {
			s.queue(statement)
			continue
		}
		if statement.Each != nil {
			statement.Reset()
		}
		if err := statement.Steps(s, statement.Each); err != nil {
			return err
		}
	}
	return s.flush()
}

// LockRows implements sqldb.Locker.
func (s *step) LockRows(rows sqldb.Selection, args []any) (chunks []sqldb.LockedRows, err error) {
	of := selection{table{rows.Table, rows.Unindexed}, `id`, rows.Condition, named.Args{}, s.db.lockSQL(rows.Lock)}
	for _, some := range args {
		maps.Copy(of.args, some.(named.Args))
	}
	if rows.UnknownWriters {
		of.args["visible"] = true
	}
	ids, err := searchIDs(s, rows.Find, of.args)
	if err != nil {
		return nil, err
	}
	delete(of.args, "ids") // the lock has its own
	locked, err := lockExisting(s, scan.One[int64], of, ids)
	for some := range slices.Chunk(locked, maxIDs) {
		chunks = append(chunks, lockedChunk{s, of, []any{of.args, named.Args{"locked": some}}})
	}
	return chunks, err
}

// lockedChunk implements sqldb.LockedRows.
type lockedChunk struct {
	step *step
	of   selection
	args []any
}

func (c lockedChunk) Read(columns string, each func(scan.Row) error) {
	text := `SELECT ` + columns + ` FROM ` + c.of.name + ` FORCE INDEX (PRIMARY)
 WHERE id IN (@locked) AND ` + c.of.unindexed + ` ORDER BY id` + limitSQL(maxIDs)
	if c.step.db.hasSnapshot() { // the rows can be newer than the snapshot
		text += c.of.lock
	}
	c.step.queue(sqldb.Statement{Text: text, Args: c.args, Reset: func() {}, Each: each})
}

func (c lockedChunk) Change(text string) { c.step.change(text, c.args...) }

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

// LockNames implements sqldb.Locker.
func (s *step) LockNames(names []string) error {
	keys := column(names, func(name string) port.Key { return port.Key{Place: namedLock, Text: name} })
	return s.lockKeyRowsWith(keys, s.lockAtOnce, nil)
}
