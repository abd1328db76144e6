package transactions_test

import (
	"context"
	"testing"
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
