package transactions_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/store/sqltx"
)

func leaving(f step) step {
	return func(ctx context.Context) error { return f(waybill.WithTx(ctx, nil)) }
}

// burst runs requests whose transactions have filled the pool by the time that they call f, and returns their errors.
func (s *shop) burst(requests int, inTx func(context.Context, step) error, f step) []error {
	errs := make([]error, requests)
	var running sync.WaitGroup
	for i := range errs {
		running.Go(func() {
			ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
			defer cancel()
			errs[i] = inTx(ctx, func(ctx context.Context) error {
				time.Sleep(time.Second)
				return thenFail(f)(ctx)
			})
		})
	}
	running.Wait()
	return errs
}

func TestRefundsLeaveTheTransactionsThatFillThePool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		order := func(ctx context.Context) error { return s.exec(ctx, `INSERT INTO orders VALUES (1)`) }
		for name, refund := range map[string]step{
			"FireAll": s.fireAll,
			"FireNow": s.fireNow,
			"Exec":    order,
			"Query": func(ctx context.Context) error {
				return s.queryRow(ctx, `INSERT INTO orders VALUES (1) RETURNING id`).Scan(nil)
			},
			"InTx":  func(ctx context.Context) error { return s.inTx(ctx, s.fireAll) },
			"twice": func(ctx context.Context) error { return s.inTx(ctx, leaving(order)) },
			"WithTx again": func(ctx context.Context) error {
				return s.inTx(ctx, func(ctx context.Context) error { return order(waybill.WithTx(ctx, waybill.TxFrom(ctx))) })
			},
			"SendBatch": func(ctx context.Context) error {
				batch := new(pgx.Batch)
				batch.Queue(`INSERT INTO orders VALUES (1)`)
				return s.pgx.SendBatch(ctx, batch).Close()
			},
			"a batch that begins": func(ctx context.Context) error {
				batch := new(pgx.Batch)
				batch.BeginTx(pgx.TxOptions{})
				batch.Queue(`INSERT INTO orders VALUES (1)`)
				results := s.pgx.SendBatch(ctx, batch)
				return errors.Join(results.Close(), results.Tx().Commit(ctx))
			},
			"Begin": func(ctx context.Context) error {
				tx, err := s.pgx.Begin(ctx)
				if err != nil {
					return err
				}
				return errors.Join(order(waybill.WithTx(ctx, tx)), tx.Commit(ctx))
			},
		} {
			for source, inTx := range s.sources() {
				before := s.orders() + s.database.Count("event")
				errs := s.burst(20, inTx, leaving(refund))
				if saved := s.orders() + s.database.Count("event") - before; saved != 20 {
					t.Fatalf("%s in %s: %d of 20 refunds are saved: %v", name, source, saved, errors.Join(errs...))
				}
			}
		}
	})
}

func TestWorkLeavesATransactionForWhichTheWholePoolIsWaiting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		s.database.Exec(`CREATE TABLE stock AS SELECT 0 AS n`)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var requests sync.WaitGroup
		request := func() {
			if err := s.inTx(ctx, func(ctx context.Context) error {
				err := s.exec(ctx, `UPDATE stock SET n = n + 1`)
				return errors.Join(err, s.exec(waybill.WithTx(ctx, nil), `INSERT INTO orders VALUES (1)`))
			}); err != nil {
				t.Error(err)
			}
		}
		// The first request wins a connection that the pool gets back, while others are queueing behind it.
		var readers []*pgxpool.Conn
		for range s.database.Pool.Config().MaxConns - 1 {
			conn, err := s.database.Pool.Acquire(ctx)
			s.must(err)
			readers = append(readers, conn)
		}
		for range 20 {
			requests.Go(request)
			time.Sleep(time.Millisecond)
		}
		for _, conn := range readers {
			conn.Release()
		}
		requests.Wait()
		if s.orders() != 20 || s.database.Pool.Stat().AcquiredConns() != 0 {
			t.Errorf("%d of 20 writes are saved, and %d connections are in use", s.orders(), s.database.Pool.Stat().AcquiredConns())
		}
	})
}

func TestAWriteThatLeavesATransactionOfSQLiteFailsAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "sqlite")
		s.run(s.store, 5*time.Second)
		refusals := regexp.MustCompile(`after that transaction|without a transaction|no transaction`) // some calls always need one
		calls := map[string]func(*shop) step{
			"FireNow": func(s *shop) step { return s.fireNow },
			"InTx":    func(s *shop) step { return func(ctx context.Context) error { return s.inTx(ctx, s.fireAll) } },
			"Exec": func(s *shop) step {
				return func(ctx context.Context) error { return s.exec(ctx, `INSERT INTO orders VALUES (1)`) }
			},
		}
		calls["a prepared statement"] = func(s *shop) step {
			statement, err := s.sql.PrepareContext(t.Context(), `INSERT INTO orders VALUES (1)`)
			s.must(err)
			t.Cleanup(func() { statement.Close() })
			return func(ctx context.Context) error { return errOf(statement.ExecContext(ctx)) }
		}
		for name, prepare := range writes {
			calls[name] = prepare
		}
		for name, prepare := range calls {
			for source, inTx := range s.sources() {
				write := prepare(s)
				began := time.Now()
				err := inTx(t.Context(), leaving(write))
				if took := time.Since(began); took > time.Second || !refusals.MatchString(fmt.Sprint(err)) {
					t.Errorf("%s in %s: %v after %s", name, source, err, took)
				}
			}
		}
	})
}

func TestSQLiteOnlyRefusesWhatWouldWaitForTheCaller(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, other := newShop(t, "sqlite"), newShop(t, "sqlite")
		var left context.Context
		s.must(s.withTx(t.Context(), leaving(func(ctx context.Context) error {
			left = ctx
			return errors.Join(s.queryRow(ctx, `SELECT count(*) FROM orders`).Scan(new(int)), other.fireNow(ctx))
		})))
		s.must(s.fireNow(left))

		reading, err := s.pool.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
		s.must(err)
		defer reading.Rollback()
		writing, err := s.pool.Begin()
		s.must(err)
		time.AfterFunc(time.Second, func() { writing.Rollback() })
		s.must(leaving(s.fireNow)(waybill.WithTx(t.Context(), waybill.FromSQL(reading))))
	})
}

func TestADatabaseInMemoryHasNoSecondConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := &shop{T: t}
		st := sqlitetest.Memory(t, s.registry())
		s.store, s.sql = st, sqltx.NewDB(st.DB())
		s.wantError("after that transaction", s.sql.InTx(t.Context(), leaving(s.fireNow)))
		s.wantError("after that transaction", s.sql.InTx(t.Context(), leaving(func(ctx context.Context) error {
			return s.exec(ctx, `SELECT 1`)
		})))
	})
}
