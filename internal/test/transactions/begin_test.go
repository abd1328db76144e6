package transactions_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

const insertOrder = `INSERT INTO orders VALUES (1)`

// eachSource runs a test for each way to get a pgx.Tx into a context.
func eachSource(t *testing.T, test func(s *shop, outer func(context.Context, step) error)) {
	t.Parallel()
	for name := range new(shop).sources() {
		bubble.Run(t, name, func(t *testing.T) {
			s := newShop(t, "pgx")
			test(s, s.sources()[name])
		})
	}
}

// save is a repository that begins its own transaction, and uses it in every way. It writes 8 orders and 3 events.
func (s *shop) save(ctx context.Context, result error) error {
	return pgx.BeginFunc(ctx, s.pgx, func(tx pgx.Tx) error {
		var batch pgx.Batch
		batch.Queue(insertOrder)
		rows, _ := tx.Query(ctx, insertOrder+` RETURNING id`)
		inside := waybill.WithTx(ctx, tx)
		insert := func(ctx context.Context) error { return s.exec(ctx, insertOrder) }
		s.must(errors.Join(
			errOf(pgx.CollectRows(rows, pgx.RowTo[int])),
			errOf(tx.Exec(context.Background(), insertOrder)),
			tx.QueryRow(ctx, insertOrder+` RETURNING id`).Scan(new(int)),
			tx.SendBatch(ctx, &batch).Close(),
			errOf(tx.CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"id"}, pgx.CopyFromRows([][]any{{1}}))),
			pgx.BeginFunc(ctx, tx, func(inner pgx.Tx) error { return errOf(inner.Exec(ctx, insertOrder)) }),
			insert(inside),
			s.inTx(inside, insert),
			errOf(s.store.Fire(ctx, tx, placed{})),
			errOf(s.store.FireAll(inside, placed{})),
			errOf(s.tasks.Enqueue(ctx, tx, hibiken.NewTask("mail", nil), hibiken.Queue(s.queue))),
		))
		s.wantError(errRefused.Error(), s.inTx(inside, thenFail(insert)))
		return result
	})
}

func (s *shop) wantSaved(orders, events int) {
	s.Helper()
	if got := [2]int{s.orders(), s.database.Count("event")}; got != [2]int{orders, events} {
		s.Errorf("got %d orders and %d events, want %d and %d", got[0], got[1], orders, events)
	}
}

func TestBeginWithoutATransactionIsThatOfThePool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		s.wantError(errRefused.Error(), s.save(t.Context(), errRefused))
		s.wantSaved(0, 0)
		s.wantError(errRefused.Error(), s.inTx(t.Context(), thenFail(func(ctx context.Context) error {
			return s.save(waybill.WithTx(ctx, nil), nil)
		})))
		s.wantSaved(8, 3)
	})
}

func TestATransactionOfTheDBIsKnownToBeFromItsPool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		pool := services.Pool(t, services.Migrated(t))
		config := pool.Config()
		config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
			c.RuntimeParams["app.tenant"] = "acme"
			return nil
		}
		own, err := pgxpool.NewWithConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		db := postgres.NewDB(own)
		err = pgx.BeginFunc(t.Context(), db, func(tx pgx.Tx) error { return errOf(db.Exec(waybill.WithTx(t.Context(), tx), `SELECT 1`)) })
		if err != nil {
			t.Error(err)
		}
	})
}

func TestBeginNestsInTheContextsTransaction(t *testing.T) {
	eachSource(t, func(s *shop, outer func(context.Context, step) error) {
		work := func(ctx context.Context) error {
			s.must(s.exec(ctx, insertOrder))
			if err := s.save(ctx, errRefused); err != errRefused {
				s.Errorf("the rollback has returned %v", err)
			}
			return s.save(ctx, nil)
		}
		s.wantError(errRefused.Error(), outer(s.Context(), thenFail(work)))
		s.wantSaved(0, 0)
		s.must(outer(s.Context(), work))
		s.wantSaved(9, 3)
	})
}

func TestNestedTransactionEndsAsThatOfAPool(t *testing.T) {
	eachSource(t, func(s *shop, outer func(context.Context, step) error) {
		s.must(outer(s.Context(), func(ctx context.Context) error {
			cancelled, cancel := context.WithCancel(ctx)
			defer cancel()
			for name, end := range map[string]func(pgx.Tx) bool{
				"commit":           func(tx pgx.Tx) bool { return tx.Commit(ctx) == nil },
				"rollback":         func(tx pgx.Tx) bool { return tx.Rollback(ctx) == nil },
				"failed statement": func(tx pgx.Tx) bool { return errOf(tx.Exec(ctx, `SELECT 1/0`)) != nil && tx.Commit(ctx) != nil },
				"cancelled commit": func(tx pgx.Tx) bool { cancel(); return tx.Commit(cancelled) != nil },
			} {
				beginning, begun := context.WithCancel(ctx)
				tx, err := s.pgx.Begin(beginning)
				begun()
				s.must(err)
				s.must(errOf(tx.Exec(ctx, insertOrder)))
				if !end(tx) {
					s.Errorf("%s: it has ended with the wrong result", name)
				}
				for i, err := range []error{tx.Commit(ctx), tx.Rollback(ctx), errOf(tx.Exec(ctx, insertOrder)), errOf(tx.Begin(ctx))} {
					if !errors.Is(err, pgx.ErrTxClosed) {
						s.Errorf("%s: call %d afterwards has returned %v", name, i, err)
					}
				}
				if errOf(s.store.Fire(ctx, tx, placed{})) == nil || (name != "commit" && s.exec(waybill.WithTx(ctx, tx), insertOrder) == nil) {
					s.Errorf("%s: it has accepted a write afterwards", name)
				}
			}
			return nil
		}))
		s.wantSaved(1, 0)
	})
}

func TestNestedRollbackNeverSilentlyUndoesAnOuterCall(t *testing.T) {
	eachSource(t, func(s *shop, outer func(context.Context, step) error) {
		err := outer(s.Context(), func(ctx context.Context) error {
			s.must(s.exec(ctx, insertOrder))
			tx, err := s.pgx.Begin(ctx)
			s.must(err)
			s.must(errOf(s.store.FireAll(ctx, placed{})))
			s.wantError("rolled back too", tx.Rollback(ctx))
			return nil
		})
		if err == nil {
			s.Error("the outer transaction has committed without its event")
		}
		s.wantSaved(0, 0)
	})
}

func TestInTxRefusesToCommitABeginThatHasNotEnded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		s.wantError("a Begin hasn't ended", s.inTx(t.Context(), func(ctx context.Context) error {
			tx, err := s.pgx.Begin(ctx)
			s.must(err)
			return errOf(tx.Exec(ctx, insertOrder))
		}))
		s.wantSaved(0, 0)
	})
}

func TestNoTransactionCommitsAroundABeginThatHasNotEnded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		repository := func(ctx context.Context) error { // it forgets to commit the inner one
			return pgx.BeginFunc(ctx, s.pgx, func(tx pgx.Tx) error {
				s.must(errOf(tx.Exec(ctx, insertOrder)))
				inner, err := s.pgx.Begin(waybill.WithTx(ctx, tx))
				s.must(err)
				return errOf(inner.Exec(ctx, insertOrder))
			})
		}
		s.wantError("a Begin hasn't ended", repository(t.Context()))
		s.wantError("a Begin hasn't ended", s.inTx(t.Context(), func(ctx context.Context) error {
			s.wantError("a Begin hasn't ended", repository(ctx))
			return nil
		}))
		s.wantSaved(0, 0)
	})
}

func TestGoroutinesBeginInOneTransaction(t *testing.T) {
	eachSource(t, func(s *shop, outer func(context.Context, step) error) {
		s.must(outer(s.Context(), func(ctx context.Context) error {
			var group errgroup.Group
			for range 10 {
				group.Go(func() error {
					return pgx.BeginFunc(ctx, s.pgx, func(tx pgx.Tx) error {
						return errors.Join(errOf(tx.Exec(ctx, insertOrder)), errOf(s.store.Fire(ctx, tx, placed{})))
					})
				})
			}
			return group.Wait()
		}))
		s.wantSaved(10, 10)
	})
}

func TestBeginTxNeedsTheOptionsOfTheOuterTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t, "pgx")
		strict := pgx.TxOptions{IsoLevel: pgx.Serializable, AccessMode: pgx.ReadOnly, DeferrableMode: pgx.Deferrable}
		for _, c := range []struct {
			outer, inner pgx.TxOptions
			refusal      string
		}{
			{inner: pgx.TxOptions{IsoLevel: pgx.ReadCommitted, AccessMode: pgx.ReadWrite, DeferrableMode: pgx.NotDeferrable}},
			{inner: pgx.TxOptions{IsoLevel: pgx.Serializable}, refusal: `"serializable", but the outer transaction is "read committed"`},
			{inner: pgx.TxOptions{AccessMode: pgx.ReadOnly}, refusal: `is "read write"`},
			{inner: pgx.TxOptions{DeferrableMode: pgx.Deferrable}, refusal: `is "not deferrable"`},
			{inner: pgx.TxOptions{BeginQuery: "BEGIN"}, refusal: "BeginQuery"},
			{inner: pgx.TxOptions{CommitQuery: "COMMIT"}, refusal: "CommitQuery"},
			{outer: strict},
			{outer: strict, inner: strict},
			{outer: strict, inner: pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, refusal: `is "serializable"`},
			{outer: strict, inner: pgx.TxOptions{AccessMode: pgx.ReadWrite}, refusal: `is "read only"`},
		} {
			s.must(pgx.BeginTxFunc(t.Context(), s.pgx, c.outer, func(outer pgx.Tx) error {
				err := pgx.BeginTxFunc(waybill.WithTx(t.Context(), outer), s.pgx, c.inner, func(pgx.Tx) error { return nil })
				if c.refusal != "" {
					s.wantError(c.refusal, err)
				} else if err != nil {
					return fmt.Errorf("%+v: %w", c, err)
				}
				return nil
			}))
		}
	})
}
