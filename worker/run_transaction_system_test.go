//go:build system || soak

package worker_test

import (
	"context"
	"database/sql"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/lib/pq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/postgres"
)

func (a anyTx) rollback() error {
	if tx, ok := a.tx.(pgx.Tx); ok {
		return tx.Rollback(a.Context())
	}
	return a.tx.(*sql.Tx).Rollback()
}

func (a anyTx) leaveRowsOpen() (err error) {
	const many = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT i FROM n"
	if tx, ok := a.tx.(pgx.Tx); ok {
		_, err = tx.Query(a.Context(), many)
	} else {
		_, err = a.tx.(*sql.Tx).QueryContext(a.Context(), many)
	}
	return err
}

func (a anyTx) queryWithArgument() error {
	return a.tx.(*sql.Tx).QueryRowContext(a.Context(), "SELECT ?", 1).Scan(new(int))
}

func (a anyTx) timeOut() error {
	ctx, cancel := context.WithTimeout(a.Context(), 300*time.Millisecond)
	defer cancel()
	if a.pool == nil {
		return a.exec(ctx, "SELECT SLEEP(30)")
	}
	return a.exec(ctx, "SELECT pg_sleep(30)")
}

// awaitEnd runs a statement, and then evaluates an expression on the session until that has ended.
func (a anyTx) awaitEnd(statement, expression string) error {
	err := a.exec(a.Context(), "SET LOCAL application_name = 'ending'; "+statement)
	poll.Until(a, "the session to end", func() bool {
		tag, err := a.pool.Exec(a.Context(), "SELECT "+expression+
			" FROM pg_stat_activity WHERE application_name = 'ending' AND datname = current_database()")
		return err == nil && tag.RowsAffected() == 0
	})
	return err
}

func (a anyTx) idle() error {
	return a.awaitEnd("SET LOCAL idle_in_transaction_session_timeout = 20", "pid")
}

func (a anyTx) terminated() error { return a.awaitEnd("", "pg_terminate_backend(pid)") }

func ignoring(run func(anyTx) error) func(anyTx) error {
	return func(a anyTx) error { _ = run(a); return nil }
}

const everywhere = "postgres mysql sqlite"

var transactionFaults = []struct {
	name     string
	on       string // the kinds of databases
	run      func(anyTx) error
	attempts int
	says     string
}{
	{"Commit", everywhere, anyTx.commit, 1, "commit"},
	{"Rollback", everywhere, anyTx.rollback, 1, "commit"},
	{"raw COMMIT", "postgres sqlite", statement("COMMIT"), 1, "commit"},
	{"raw ROLLBACK", "postgres sqlite", statement("ROLLBACK"), 1, "commit"},
	{"deferred constraint", "postgres sqlite", statement(`CREATE TABLE part (id int PRIMARY KEY, parent int REFERENCES part DEFERRABLE INITIALLY DEFERRED);
		INSERT INTO part VALUES (1, 2)`), 1, "constraint"},
	{"error of another connection", everywhere, func(anyTx) error { return io.ErrUnexpectedEOF }, 1, "EOF"},
	{"Rollback and such an error", everywhere, then(anyTx.rollback, func(anyTx) error { return io.ErrUnexpectedEOF }), 1, "EOF"},
	{"ignored error", "postgres", ignoring(statement("SELECT 1/0")), 1, "aborted"},
	{"own timeout", "postgres mysql", anyTx.timeOut, 1, ""},
	{"ignored timeout", "postgres mysql", ignoring(anyTx.timeOut), 1, "return its error"},
	{"statement_timeout", "postgres", then(statement("SET LOCAL statement_timeout = 500"), statement("SELECT pg_sleep(30)")), 1, "timeout"},
	{"open rows", "postgres mysql", anyTx.leaveRowsOpen, 1, "close the rows"},
	{"statement beside open rows", "mysql", then(anyTx.leaveRowsOpen, statement("SELECT 1")), 1, "close the rows"},
	{"query beside open rows", "mysql", then(anyTx.leaveRowsOpen, anyTx.queryWithArgument), 1, "close the rows"},
	{"read-only", "postgres", statement("SET TRANSACTION READ ONLY"), 1, "read-only"},
	{"role without rights", "postgres", statement("SET LOCAL ROLE pg_monitor"), 1, "permission denied"},
	{"idle", "postgres", anyTx.idle, 1, "idle"},
	{"idle before a statement", "postgres", then(anyTx.idle, statement("SELECT 1")), 1, "idle"},
	{"terminated", "postgres", anyTx.terminated, 0, ""},
	{"terminated before a statement", "postgres", then(anyTx.terminated, statement("SELECT 1")), 0, ""},
	{"COMMIT in MySQL", "mysql", statement("COMMIT"), 1, "has ended it"},
	{"ROLLBACK in MySQL", "mysql", statement("ROLLBACK"), 1, "has ended it"},
	{"DDL", "mysql", statement("CREATE TABLE part (id int PRIMARY KEY)"), 1, "DDL"},
	{"killed", "mysql", ignoring(statement("KILL CONNECTION_ID()")), 0, ""},
	{"killed before a statement", "mysql", then(ignoring(statement("KILL CONNECTION_ID()")), statement("SELECT 1")), 0, ""},
}

// A run counts as an attempt if its receiver made the transaction fail, and only then.
func TestFaultsInTransactions(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { testFaults(t, db, "*sql.Tx", db.Open) }, stores.Options{Shared: true})
	t.Run("pgx", func(t *testing.T) {
		t.Parallel()
		db := stores.Postgres(t)
		testFaults(t, db, "pgx.Tx", db.Open)
	})
	for name, driver := range map[string]string{"pgx": "pgx", "libpq": "postgres"} {
		t.Run("option SQL with "+name, func(t *testing.T) {
			t.Parallel()
			db := stores.Postgres(t, stores.Options{Shared: true})
			testFaults(t, db, "*sql.Tx", func(reg *waybill.Registry) stores.Store { return openWithSQL(t, db, reg, driver, db.URL()) })
		})
	}
	t.Run("behind a pooler", func(t *testing.T) {
		t.Parallel()
		db := stores.Postgres(t, stores.Options{Shared: true})
		pooled := services.OwnPgBouncer(t, db.URL()) + "&default_query_exec_mode=cache_describe"
		testFaults(t, db, "*sql.Tx", func(reg *waybill.Registry) stores.Store { return openWithSQL(t, db, reg, "pgx", pooled) })
	})
}

func openWithSQL(t *testing.T, db *stores.Database, reg *waybill.Registry, driver, url string) stores.Store {
	pool, err := sql.Open(driver, url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pool.Close() })
	st, err := postgres.Open(t.Context(), db.Pool, reg, postgres.Options{SQL: pool, Timeout: time.Minute, Logger: db.Logger})
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func testFaults(t *testing.T, db *stores.Database, txType string, open func(*waybill.Registry) stores.Store) {
	reg := waybill.NewRegistry("shop")
	for _, c := range transactionFaults {
		reg.Add(waybill.Receiver{
			Key: c.name, Event: c.name, TxType: txType, Options: waybill.Options{MaxAttempts: 1},
			RunTx: func(_ context.Context, tx any, _ *waybill.Delivery) error { return c.run(anyTx{t, tx, db.Pool}) },
		})
	}
	st := open(reg)
	for _, c := range transactionFaults {
		// lib/pq can lose the server's last message, and only that reveals a limit that the transaction itself has set.
		if !strings.Contains(c.on, db.Name) || (strings.HasPrefix(c.name, "idle") && strings.HasSuffix(t.Name(), "libpq")) {
			continue
		}
		if c.name == "Rollback" && txType == "pgx.Tx" { // only there is it known not to be a commit
			c.says = "do not roll it back"
		}
		d := deliverOne(t, st, c.name)
		if d.Attempts != c.attempts || d.Status != []waybill.Status{waybill.Pending, waybill.Failed}[c.attempts] || !strings.Contains(d.LastError, c.says) {
			t.Errorf("%s: %s after %d attempts with %q, want %d attempts and %q", c.name, d.Status, d.Attempts, d.LastError, c.attempts, c.says)
		}
	}
}
