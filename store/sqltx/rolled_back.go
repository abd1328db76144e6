package sqltx

import (
	"context"
	"database/sql"
	"regexp"
	"strings"

	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/store/internal/join"
)

// After some errors, MySQL and SQLite roll back the whole transaction, and then commit each further statement on its own.
// database/sql doesn't notice. Which errors those are depends on the version and the settings, so DB asks after each one.

// mysqlError is how an error of the server begins. This package doesn't link the drivers.
var mysqlError = regexp.MustCompile(`\bError \d{4}\b`)

// endIfRolledBack ends a transaction that the database has rolled back because of err.
func (db *DB) endIfRolledBack(call join.Call, tx *sql.Tx, err error) {
	if tx == nil || err == nil {
		return
	}
	switch engine := db.finder.Pool.Engine(); {
	case engine == join.SQLite:
		if !checkSQLite(tx) { // the next call asks again
			call.Turn.NoteRows(txchain.Rows{IsOpen: func() bool { return !checkSQLite(tx) }})
		}
	case engine != join.Postgres && mysqlError.MatchString(err.Error()) && hasEndedInMySQL(tx):
		_ = tx.Rollback() // the program has the statement's error
	}
}

// hasEndedInMySQL begins with a statement that the server refuses inside a transaction. A proxy can answer that itself, so
// a savepoint confirms the end. The savepoint alone wouldn't do, because without autocommit it begins a new transaction.
func hasEndedInMySQL(tx *sql.Tx) bool {
	ctx, cancel := context.WithTimeout(context.Background(), join.UndoTimeout)
	defer cancel()
	succeeds := func(statement string) bool {
		_, err := tx.ExecContext(ctx, statement)
		return err == nil
	}
	if !succeeds("SET TRANSACTION READ WRITE") {
		return false
	}
	var commitsAlone bool
	err := tx.QueryRowContext(ctx, "SELECT 0 + @@autocommit").Scan(&commitsAlone)
	return err != nil || !commitsAlone || !succeeds("SAVEPOINT waybill_open") || !succeeds("RELEASE SAVEPOINT waybill_open")
}

// checkSQLite ends tx if SQLite has left the transaction. After an interrupt, SQLite doesn't answer until all rows are closed.
func checkSQLite(tx *sql.Tx) (hasAnswered bool) {
	_, err := tx.ExecContext(context.Background(), "BEGIN")
	if err != nil && strings.Contains(err.Error(), "interrupted") {
		return false
	}
	if err == nil || !strings.Contains(err.Error(), "within a transaction") {
		_ = tx.Rollback() // the program has the statement's error
	}
	return true
}
