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

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func (a anyTx) rollback() error {
	if tx, ok := a.tx.(pgx.Tx); ok {
		return tx.Rollback(a.Context())
	}
	return a.tx.(*sql.Tx).Rollback()
}

func (a anyTx) leaveRowsOpen() (err error) {
	const many = "SELECT generate_series(1, 1000)"
	if tx, ok := a.tx.(pgx.Tx); ok {
		_, err = tx.Query(a.Context(), many)
	} else {
		_, err = a.tx.(*sql.Tx).QueryContext(a.Context(), many)
	}
	return err
}

func (a anyTx) timeOut() error {
	ctx, cancel := context.WithTimeout(a.Context(), 300*time.Millisecond)
	defer cancel()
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

var transactionFaults = []struct {
	name     string
	sqlite   bool
	run      func(anyTx) error
	attempts int
	says     string
}{
	{"Commit", true, anyTx.commit, 1, "commit"},
	{"Rollback", true, anyTx.rollback, 1, "commit"},
	{"raw COMMIT", true, statement("COMMIT"), 1, "commit"},
	{"raw ROLLBACK", true, statement("ROLLBACK"), 1, "commit"},
	{"deferred constraint", true, statement(`CREATE TABLE part (id int PRIMARY KEY, parent int REFERENCES part DEFERRABLE INITIALLY DEFERRED);
		INSERT INTO part VALUES (1, 2)`), 1, "constraint"},
	{"error of another connection", true, func(anyTx) error { return io.ErrUnexpectedEOF }, 1, "EOF"},
	{"Rollback and such an error", true, then(anyTx.rollback, func(anyTx) error { return io.ErrUnexpectedEOF }), 1, "EOF"},
	{"ignored error", false, ignoring(statement("SELECT 1/0")), 1, "aborted"},
	{"own timeout", false, anyTx.timeOut, 1, ""},
	{"ignored timeout", false, ignoring(anyTx.timeOut), 1, "return its error"},
	{"statement_timeout", false, then(statement("SET LOCAL statement_timeout = 500"), statement("SELECT pg_sleep(30)")), 1, "timeout"},
	{"open rows", false, anyTx.leaveRowsOpen, 1, "close the rows"},
	{"read-only", false, statement("SET TRANSACTION READ ONLY"), 1, "read-only"},
	{"role without rights", false, statement("SET LOCAL ROLE pg_monitor"), 1, "permission denied"},
	{"idle", false, anyTx.idle, 1, "idle"},
	{"idle before a statement", false, then(anyTx.idle, statement("SELECT 1")), 1, "idle"},
	{"terminated", false, anyTx.terminated, 0, ""},
	{"terminated before a statement", false, then(anyTx.terminated, statement("SELECT 1")), 0, ""},
}

// A run counts as an attempt if its receiver made the transaction fail, and only then.
func TestFaultsInTransactions(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { testFaults(t, db, "*sql.Tx") }, stores.Options{Shared: true})
	t.Run("pgx", func(t *testing.T) {
		t.Parallel()
		testFaults(t, stores.Postgres(t), "pgx.Tx")
	})
}

func testFaults(t *testing.T, db *stores.Database, txType string) {
	reg := waybill.NewRegistry()
	for _, c := range transactionFaults {
		reg.Add(waybill.Receiver{
			Key: c.name, Event: c.name, TxType: txType, Options: waybill.Options{MaxAttempts: 1},
			RunTx: func(_ context.Context, tx any, _ *waybill.Delivery) error { return c.run(anyTx{t, tx, db.Pool}) },
		})
	}
	st := db.Open(reg)
	for _, c := range transactionFaults {
		if db.Pool == nil && !c.sqlite {
			continue
		}
		d := deliverOne(t, st, c.name)
		if d.Attempts != c.attempts || d.Status != []waybill.Status{waybill.Pending, waybill.Failed}[c.attempts] || !strings.Contains(d.LastError, c.says) {
			t.Errorf("%s: %s after %d attempts with %q, want %d attempts and %q", c.name, d.Status, d.Attempts, d.LastError, c.attempts, c.says)
		}
	}
}
