package transactions_test

import (
	"context"
	"database/sql/driver"
	"sync/atomic"
	"testing"

	modernc "modernc.org/sqlite"

	"github.com/waybill-go/waybill"
)

// SQLite also rolls the whole transaction back if a write is interrupted, or if the disk is full.
func TestNothingCommitsAloneAfterSQLiteHasRolledBack(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver != "sqlite" {
			return
		}
		for conflict, want := range map[string]int{"ABORT": 2, "ROLLBACK": 0} {
			for _, isQuery := range []bool{false, true} {
				s := newShop(t, driver)
				_, err := s.sql.ExecContext(t.Context(), `CREATE TABLE stock (n integer NOT NULL)`)
				s.must(err)
				err = s.inTx(t.Context(), func(ctx context.Context) error {
					s.must(errOf(s.sql.ExecContext(ctx, `INSERT INTO orders VALUES (1)`)))
					if refused := `INSERT OR ` + conflict + ` INTO stock VALUES (NULL) RETURNING n`; isQuery {
						_ = s.sql.QueryRowContext(ctx, refused).Scan(new(int))
					} else {
						_, _ = s.sql.ExecContext(ctx, refused)
					}
					return errOf(s.sql.ExecContext(ctx, `INSERT INTO orders VALUES (2)`))
				})
				if got := s.orders(); got != want || (err == nil) != (want > 0) {
					t.Errorf("after OR %s, got %v and %d orders, want %d", conflict, err, got, want)
				}
			}
		}
	})
}

// While other rows are open, SQLite stays interrupted, and can't say yet whether it has rolled back.
func TestOnlyAnInterruptedWriteEndsATransactionOfSQLite(t *testing.T) {
	const endless = `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n FROM c) `
	eachDriver(t, func(t *testing.T, driver string) {
		if driver != "sqlite" {
			return
		}
		for statement, want := range map[string]int{`SELECT count(*) FROM c`: 2, `INSERT INTO orders SELECT count(*) FROM c`: 0} {
			s := newShop(t, driver)
			_ = s.inTx(t.Context(), func(ctx context.Context) error {
				s.must(errOf(s.sql.ExecContext(ctx, `INSERT INTO orders VALUES (1)`)))
				rows, err := s.sql.QueryContext(ctx, `SELECT 1 UNION SELECT 2`)
				s.must(err)
				short, cancel := context.WithCancel(ctx)
				defer cancel()
				interrupt.Store(&cancel)
				_, _ = s.sql.ExecContext(short, endless+statement+` WHERE cancel_test()`)
				s.must(rows.Close())
				return errOf(s.sql.ExecContext(ctx, `INSERT INTO orders VALUES (2)`))
			})
			if got := s.orders(); got != want {
				t.Errorf("%s: %d orders, want %d", statement, got, want)
			}
		}
	})
}

// interrupt is called by the SQL function cancel_test, so that a statement is certainly running when its context ends.
var interrupt atomic.Pointer[context.CancelFunc]

func init() {
	modernc.MustRegisterScalarFunction("cancel_test", 0, func(*modernc.FunctionContext, []driver.Value) (driver.Value, error) {
		(*interrupt.Load())()
		return true, nil
	})
}

func TestNothingCommitsAloneAfterACallOfTheStoreHasBeenRolledBack(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver != "sqlite" {
			return
		}
		for name, rollBack := range map[string]string{
			"during the call": `CREATE TRIGGER full BEFORE INSERT ON waybill_event BEGIN SELECT RAISE(ROLLBACK, 'full'); END`,
			"before the call": `INSERT OR ROLLBACK INTO stock VALUES (NULL)`,
		} {
			s := newShop(t, driver)
			s.must(s.exec(t.Context(), `CREATE TABLE stock (n integer NOT NULL)`))
			tx, err := s.pool.BeginTx(t.Context(), nil)
			s.must(err)
			ctx := waybill.WithTx(t.Context(), waybill.FromSQL(tx))
			_, _ = tx.ExecContext(ctx, rollBack)
			if s.fireAll(ctx) == nil || s.exec(ctx, `INSERT INTO orders VALUES (1)`) == nil {
				t.Errorf("%s: a call has succeeded", name)
			}
			if _ = tx.Rollback(); s.orders() != 0 {
				t.Errorf("%s: an order was committed alone", name)
			}
		}
	})
}
