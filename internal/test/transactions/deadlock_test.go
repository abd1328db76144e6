package transactions_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/sqltx"
)

// After a deadlock, MySQL commits each further statement on its own. `make matrix` also runs this on Oracle's server.
func TestMySQLSavesNothingAfterAnIgnoredDeadlock(t *testing.T) {
	t.Parallel()
	lock := `SELECT id FROM stock WHERE id = 2 FOR UPDATE`
	for name, meet := range map[string]func(*shop, context.Context) error{
		"Exec":     func(s *shop, ctx context.Context) error { return s.exec(ctx, `UPDATE stock SET n = 1 WHERE id = 2`) },
		"QueryRow": func(s *shop, ctx context.Context) error { return s.queryRow(ctx, lock).Scan(new(int)) },
		"a bare transaction": func(_ *shop, ctx context.Context) error {
			return mysql.TxFrom(ctx).QueryRow(lock).Scan(new(int))
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := newShop(t, "mysql")
			s.database.Exec(`CREATE TABLE stock (id integer PRIMARY KEY, n integer)`)
			s.database.Exec(`INSERT INTO stock VALUES (1, 0), (2, 0)`)
			other, err := s.pool.BeginTx(t.Context(), &sql.TxOptions{})
			s.must(err)
			defer other.Rollback()
			for range 20 { // InnoDB ends the transaction that has written less
				s.must(errOf(other.Exec(`UPDATE stock SET n = n + 1 WHERE id = 2`)))
			}
			done := make(chan error)
			_ = s.inTx(t.Context(), func(ctx context.Context) error {
				s.must(s.exec(ctx, `INSERT INTO orders VALUES (2)`))
				s.must(s.exec(ctx, `UPDATE stock SET n = 1 WHERE id = 1`))
				go func() { done <- errOf(other.Exec(`UPDATE stock SET n = 2 WHERE id = 1`)) }()
				time.Sleep(time.Second)
				s.wantError("Deadlock", meet(s, ctx))
				if name != "a bare transaction" && s.exec(ctx, `INSERT INTO orders VALUES (4)`) == nil {
					t.Error("a later statement has succeeded")
				}
				if errOf(s.store.Fire(ctx, waybill.TxFrom(ctx), placed{2})) == nil {
					t.Error("Fire has succeeded")
				}
				return nil
			})
			s.must(<-done)
			s.wantWorkOf()
		})
	}
}

// With innodb_snapshot_isolation, MariaDB also rolls back if a row has changed since the transaction's first read.
func TestMariaDBSavesNothingAfterAnIgnoredConflict(t *testing.T) {
	t.Parallel()
	for _, autocommit := range []string{"1", "0"} {
		bubble.Run(t, "autocommit "+autocommit, func(t *testing.T) {
			s := newShop(t, "mysql")
			s.database.Exec(`CREATE TABLE stock (id integer PRIMARY KEY, n integer)`)
			s.database.Exec(`INSERT INTO stock VALUES (1, 0)`)
			s.sql = sqltx.NewDB(services.MySQLPool(t, s.database.URL(), "autocommit="+autocommit))
			order := func(ctx context.Context) error { return s.exec(ctx, `INSERT INTO orders VALUES (1)`) }
			err := s.sql.InTx(t.Context(), func(ctx context.Context) error {
				if s.exec(ctx, `SET innodb_snapshot_isolation = ON`) != nil {
					t.Skip("the server doesn't have snapshot isolation")
				}
				s.must(errors.Join(order(ctx), s.queryRow(ctx, `SELECT n FROM stock`).Scan(new(int))))
				s.database.Exec(`UPDATE stock SET n = 1`)
				s.wantError("1020", s.exec(ctx, `UPDATE stock SET n = 2`))
				_ = order(ctx)
				return nil
			})
			if err == nil || s.orders() != 0 {
				t.Errorf("InTx returns %v, and %d of its 2 writes are saved", err, s.orders())
			}

			s.must(s.sql.InTx(t.Context(), func(ctx context.Context) error { // other errors only undo their statement
				s.must(order(ctx))
				s.wantError("Duplicate", s.exec(ctx, `INSERT INTO stock VALUES (1, 0)`))
				return order(ctx)
			}))
			if s.orders() != 2 {
				t.Errorf("%d of 2 writes are saved around a duplicate", s.orders())
			}
		})
	}
}
