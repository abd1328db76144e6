package transactions_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	rabbit "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// placeOrder is a service function that doesn't know who calls it. Odd orders fail at the end.
func (s *shop) placeOrder(ctx context.Context, order int) error {
	return s.inTx(ctx, func(ctx context.Context) error {
		payload := fmt.Appendf(nil, `{"Order":%d}`, order)
		err := errors.Join(
			s.exec(ctx, fmt.Sprintf(`INSERT INTO orders VALUES (%d)`, order)),
			s.queryRow(ctx, `SELECT count(*) FROM orders`).Scan(new(int)),
			errOf(s.store.Fire(ctx, waybill.TxFrom(ctx), placed{order})),
			errOf(s.tasks.TxOptional().EnqueueContext(ctx, hibiken.NewTask("receipt", payload, hibiken.Queue(s.queue)))),
			s.messages.PublishWithContext(ctx, "", "mails", false, false, rabbit.Publishing{Body: payload}),
		)
		if err == nil && order%2 == 1 {
			return errRefused
		}
		return err
	})
}

// wantWorkOf checks that exactly these orders are saved, each with one event, one task and one message.
func (s *shop) wantWorkOf(orders ...int) {
	s.Helper()
	if got := s.orders(); got != len(orders) {
		s.Errorf("%d orders are saved, want %d", got, len(orders))
	}
	events, err := s.store.Events(s.Context(), store.EventFilter{Limit: 10_000})
	s.must(err)
	var got, want []string
	for _, event := range events {
		if event.Name != "requested" {
			got = append(got, string(event.Payload))
		}
	}
	for _, order := range orders {
		want = append(want, slices.Repeat([]string{fmt.Sprintf(`{"Order":%d}`, order)}, 3)...)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		s.Errorf("the work is %v, want %v", got, want)
	}
}

func inFour(f func(i int) error) error {
	var running sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func TestEveryCommittedRowHasExactlyItsOwnWork(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		var committed []int
		for order := range 20 { // from a request
			if s.placeOrder(t.Context(), order) == nil {
				committed = append(committed, order)
			}
		}

		// From a receiver, which fails after its order has succeeded, or goes on after its order has failed.
		s.receive = func(ctx context.Context, r requested) error {
			if _ = s.placeOrder(ctx, r.Order); r.Order%4 < 2 {
				return errRefused
			}
			return nil
		}
		for order := 100; order < 120; order++ {
			s.must(errOf(s.store.FireAll(t.Context(), requested{order})))
			if order%4 == 2 {
				committed = append(committed, order)
			}
		}
		s.run(s.store, 20*time.Second)

		for round := range 12 { // from four goroutines in one transaction
			var orders []int
			for i := range 4 {
				orders = append(orders, 1000+10*round+2*i)
			}
			inTx := s.sources()[[]string{"InTx", "WithTx", "OnTx"}[round%3]]
			place := func(ctx context.Context) error {
				return inFour(func(i int) error { return s.placeOrder(ctx, orders[i]) })
			}
			if round%2 == 1 {
				s.wantError(errRefused.Error(), inTx(t.Context(), thenFail(place)))
				continue
			}
			s.must(inTx(t.Context(), place))
			committed = append(committed, orders...)
		}
		if len(committed) != 10+5+24 {
			t.Errorf("%d orders have committed", len(committed))
		}
		s.wantWorkOf(committed...)
	})
}

// The failure of one goroutine's nested InTx can undo another's finished work. The commit must then fail.
func TestAFailureOfOneGoroutineNeverLosesAnothersWrite(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		err := s.inTx(t.Context(), func(outer context.Context) error {
			_ = s.inTx(outer, thenFail(func(context.Context) error {
				done := make(chan error)
				go func() { done <- s.placeOrder(outer, 2) }()
				return <-done
			}))
			return nil
		})
		if s.wantWorkOf(); err == nil {
			t.Error("the transaction has committed")
		}

		var committed []int
		for round := range 10 {
			orders := []int{10 * round, 10*round + 1, 10*round + 2, 10*round + 4}
			results := make([]error, 4)
			err := s.inTx(t.Context(), func(ctx context.Context) error {
				return inFour(func(i int) error { results[i] = s.placeOrder(ctx, orders[i]); return nil })
			})
			for i, result := range results {
				if result == nil && err == nil {
					committed = append(committed, orders[i])
				}
			}
		}
		s.wantWorkOf(committed...)
	})
}

func TestNothingCommitsWhileANestedInTxIsRunning(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		for _, inTx := range []func(context.Context, step) error{s.inTx, s.inReceiver} {
			hasWritten, mayGoOn, done := make(chan error), make(chan struct{}), make(chan error)
			s.wantError("still running", inTx(t.Context(), func(ctx context.Context) error {
				go func() {
					done <- s.inTx(ctx, func(ctx context.Context) error {
						hasWritten <- s.exec(ctx, `INSERT INTO orders VALUES (2)`)
						<-mayGoOn
						return s.fireAll(ctx)
					})
				}()
				return <-hasWritten
			}))
			close(mayGoOn)
			s.wantError("rolled back", <-done)
		}
		s.wantWorkOf()
	})
}

// Whether the goroutine comes before or after the commit, its event is kept. It never survives a rollback.
func TestAGoroutineThatIsLeftBehind(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		for round := range 40 {
			done := make(chan error, 1)
			start := func(ctx context.Context) error {
				go func() { done <- s.fireAll(ctx) }()
				return nil
			}
			inTx := []func(context.Context, step) error{s.inTx, s.inReceiver}[round/2%2]
			if round%2 == 1 {
				_ = inTx(t.Context(), thenFail(start))
				<-done
			} else {
				s.must(errors.Join(inTx(t.Context(), start), <-done))
			}
		}
		if n := s.database.Count("event"); n != 20 {
			t.Errorf("%d events, want 20", n)
		}
	})
}

func TestOpenRowsAreAnErrorForOtherCalls(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "sqlite" { // it allows them
			return
		}
		s := newShop(t, driver)
		const twoRows = `SELECT 1 UNION ALL SELECT 2`
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			_, closeRows, err := s.query(ctx, twoRows)
			s.must(err)
			s.wantError("close the rows", inFour(func(int) error { return s.fireAll(ctx) }))
			s.wantError("close the rows", s.exec(ctx, `INSERT INTO orders VALUES (1)`))
			closeRows()
			return s.placeOrder(ctx, 2)
		}))
		s.wantWorkOf(2)

		// A reader that outlasts its transaction must not take the first rows for all.
		var found rows
		_ = s.inTx(t.Context(), thenFail(func(ctx context.Context) (err error) {
			found, _, err = s.query(ctx, twoRows)
			return err
		}))
		synctest.Wait()
		if found.Next() || found.Err() == nil {
			t.Error("the rows are still open, or have ended without an error")
		}
	})
}

// SQLite allows calls beside open rows, but no savepoint beside those of a write.
func TestFireWaitsForTheRowThatAnInsertReturnsOnSQLite(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver != "sqlite" {
			return
		}
		s := newShop(t, driver)
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			row, fired := s.queryRow(ctx, `INSERT INTO orders VALUES (1) returning 1`), make(chan error, 1)
			go func() { fired <- s.fireAll(ctx) }()
			synctest.Wait()
			return errors.Join(row.Scan(new(int)), <-fired)
		}))
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			row := s.queryRow(ctx, `INSERT INTO orders VALUES (2) RETURNING 1`)
			s.must(s.exec(ctx, `INSERT INTO orders VALUES (3)`))
			s.wantError("read or close the result", s.fireAll(ctx))
			return row.Scan(new(int))
		}))
	})
}

// database/sql allows statements without rows from several goroutines, so Fire must not get in their way.
func TestGoroutinesThatUseABareSQLTx(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "pgx" { // it isn't safe for concurrent use even without Waybill
			return
		}
		s, committed := newShop(t, driver), 0
		insert := map[bool]string{true: `INSERT INTO orders VALUES (?)`, false: `INSERT INTO orders VALUES ($1)`}[driver == "mysql"]
		for round := range 30 {
			tx, err := s.pool.Begin()
			s.must(err)
			err = inFour(func(i int) (err error) {
				if round%2 == 0 {
					_, err = tx.ExecContext(t.Context(), insert, i)
				} else {
					_, err = tx.Exec(`INSERT INTO orders VALUES (1)`) // lib/pq sends this in another way
				}
				return errors.Join(err, errOf(s.store.Fire(t.Context(), waybill.FromSQL(tx), placed{})))
			})
			if err == nil && tx.Commit() == nil {
				committed += 4
			} else if driver == "stdlib" || driver == "sqlite" { // the others return an error while Fire reads
				t.Error(err)
			}
			_ = tx.Rollback()
		}
		if orders, events := s.orders(), s.database.Count("event"); orders != committed || events != committed {
			t.Errorf("%d orders and %d events, want %d", orders, events, committed)
		}
	})
}

func TestAStatementFromInsideATransactionTakesTurns(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "pgx" {
			return
		}
		s := newShop(t, driver)
		for range 10 {
			s.must(s.inTx(t.Context(), func(ctx context.Context) error {
				count, err := s.sql.PrepareContext(ctx, `SELECT count(*) FROM orders`)
				s.must(err)
				defer count.Close()
				return inFour(func(int) error { return errors.Join(count.QueryRow().Scan(new(int)), s.fireAll(ctx)) })
			}))
		}
		err := s.inTx(t.Context(), func(outer context.Context) error {
			_ = s.inTx(outer, thenFail(func(ctx context.Context) error { // its own statement is no call from outside
				own, err := s.sql.PrepareContext(ctx, `INSERT INTO orders VALUES (1)`)
				s.must(err)
				return errors.Join(errOf(own.Exec()), own.Close())
			}))
			insert, err := s.sql.PrepareContext(outer, `INSERT INTO orders VALUES (2)`)
			s.must(err)
			_ = s.inTx(outer, thenFail(func(context.Context) error { return errOf(insert.Exec()) }))
			return nil
		})
		if err == nil || s.orders() > 0 {
			t.Errorf("got %v and %d orders, although a savepoint has undone a write from outside", err, s.orders())
		}
	})
}

// On SQLite, open rows don't hold up the next call, so two results of one statement can be open at the same time.
func TestTwoResultsOfOneStatementStayApartOnSQLite(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver != "sqlite" {
			return
		}
		s := newShop(t, driver)
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			echo, err := s.sql.PrepareContext(ctx, `SELECT ?`)
			s.must(err)
			defer echo.Close()
			var a, b int
			first, second := echo.QueryRow(1), echo.QueryRow(2)
			if err := errors.Join(first.Scan(&a), second.Scan(&b)); err != nil || a != 1 || b != 2 {
				t.Errorf("got %d and %d, want 1 and 2: %v", a, b, err)
			}
			return nil
		}))
	})
}

func TestClosingAStatementIsNoUseOfTheTransaction(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "pgx" {
			return
		}
		s := newShop(t, driver)
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			insert, err := s.sql.PrepareContext(ctx, `INSERT INTO orders VALUES (1)`)
			s.must(err)
			_ = s.inTx(ctx, thenFail(func(context.Context) error { return insert.Close() }))
			return s.fireAll(ctx)
		}))
		s.must(s.inTx(t.Context(), func(ctx context.Context) error {
			list, err := s.sql.PrepareContext(ctx, `SELECT 1 UNION SELECT 2`)
			s.must(err)
			defer list.Close()
			other, err := s.sql.PrepareContext(ctx, `SELECT 3`)
			s.must(err)
			rows, err := list.Query()
			s.must(err)
			defer rows.Close()
			began := time.Now()
			other.Close()
			if waited := time.Since(began); waited > 0 {
				t.Errorf("Close waited %s for another statement's rows", waited)
			}
			for rows.Next() {
			}
			return errors.Join(rows.Err(), s.fireAll(ctx))
		}))
	})
}

func TestAResultWithoutColumnsLeavesTheTransactionFree(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "pgx" || driver == "sqlite" { // they only run the statement when its result is read
			return
		}
		s := newShop(t, driver)
		s.must(s.inTx(context.Background(), func(ctx context.Context) error { // MySQL's driver only allows it without a deadline
			_, closeRows, err := s.query(ctx, `INSERT INTO orders VALUES (1)`)
			defer closeRows()
			return errors.Join(err, s.sql.QueryRowContext(ctx, `INSERT INTO orders VALUES (2)`).Err(), s.inTx(ctx, s.fireAll))
		}))
		if n := s.orders(); n != 2 {
			t.Errorf("%d orders, want 2", n)
		}
	})
}

func TestRowsOfABareTransactionAreNamedAsTheCause(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		if driver == "sqlite" || driver == "mysql" { // one allows them, and the other's driver only reports a bad connection
			return
		}
		s := newShop(t, driver)
		_ = s.withTx(t.Context(), thenFail(func(ctx context.Context) error {
			s.must(s.fireAll(ctx))
			if tx, isPgx := waybill.TxFrom(ctx).(pgx.Tx); isPgx {
				found, _ := tx.Query(ctx, `SELECT 1 UNION ALL SELECT 2`)
				defer found.Close()
			} else {
				found, err := waybill.TxFrom(ctx).(interface{ SQLConn() any }).SQLConn().(*sql.Tx).Query(`SELECT 1 UNION ALL SELECT 2`)
				s.must(err)
				defer found.Close()
			}
			s.wantError("close the rows", errOf(s.tasks.EnqueueContext(ctx, s.task())))
			return nil
		}))
	})
}
