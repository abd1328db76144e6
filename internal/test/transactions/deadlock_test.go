package transactions_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store/mysql"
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
