package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// No call holds a connection while it waits for another one.
func TestOneConnectionIsEnough(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const orders = 20
		b := setup(t, 1)
		work(t, b.store, orders)
		if n := count(t, b.pool, "SELECT count(DISTINCT id) FROM stock"); n != orders {
			t.Errorf("%d orders in stock, want %d", n, orders)
		}
	})
}

// work fires orders and delivers them, with many calls at the same time.
func work(t *testing.T, s *Store, orders int) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range orders {
		wg.Go(func() {
			if _, err := s.FireNow(t.Context(), orderPlaced{i + 1}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	claimed := make(chan waybill.Message, 2*orders)
	for range 8 {
		wg.Go(func() {
			if err := s.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
				for _, message := range claimIn(t, in, 5, "mail", "stock") {
					claimed <- message
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	close(claimed)
	if len(claimed) != 2*orders {
		t.Errorf("claimed %d rows, want %d", len(claimed), 2*orders)
	}
	for message := range claimed {
		wg.Go(func() {
			taken, err := s.Take(t.Context(), waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{message}})
			if err != nil || len(taken) != 1 {
				t.Errorf("took %d rows: %v", len(taken), err)
				return
			}
			d := taken[0]
			if err := runTx(t.Context(), s, d, func(ctx context.Context, tx any) error {
				if receiver := s.Info().Registry.Receiver(d.Receiver); receiver.RunTx != nil {
					return receiver.RunTx(ctx, tx, d)
				}
				return nil
			}); err != nil {
				t.Errorf("delivery %d: %v", d.ID, err)
			}
		})
	}
	wg.Wait()
}

// With a stricter isolation level than the default, a call conflicts with each change of
// its row since its snapshot, and works when it is sent again.
func TestConflictsAreSentAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		config := b.pool.Config()
		config.ConnConfig.RuntimeParams["default_transaction_isolation"] = "serializable"
		strict := b.open(newPoolOf(t, config))
		b.fire(1)
		message := b.claim(1, "mail")[0]
		tx, err := b.pool.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		run(t, tx, "UPDATE waybill.delivery SET last_error = 'touched'")
		done := make(chan error, 1)
		go func() {
			held, err := strict.Extend(t.Context(), message, time.Hour)
			if err == nil && !held {
				err = errLost
			}
			done <- err
		}()
		b.until("the call waits for the row", func() bool { return count(t, b.pool, waitingSQL) > 0 })
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// An application may prefer a stricter isolation level. Relays that share a lane would then
// fail each other's claims, so the store's own transactions are READ COMMITTED.
func TestStricterIsolation(t *testing.T) {
	t.Parallel()
	for _, level := range []string{"repeatable read", "serializable"} {
		bubble.Run(t, level, func(t *testing.T) {
			const orders, relays = 200, 4
			b := setup(t, 1)
			config := b.pool.Config()
			config.MaxConns = relays
			config.ConnConfig.RuntimeParams["default_transaction_isolation"] = level
			s, err := Open(t.Context(), newPoolOf(t, config), b.store.Info().Registry)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.FireAll(t.Context(), slices.Repeat([]any{orderPlaced{1}}, orders)...); err != nil {
				t.Fatal(err)
			}
			var claimed atomic.Int64
			var wg sync.WaitGroup
			for i := range relays {
				wg.Go(func() {
					for claimed.Load() < 2*orders && !t.Failed() {
						time.Sleep(time.Millisecond) // simulated time must be able to pass
						rows, err := claimOnce(t.Context(), s, i%2 == 0)
						if err != nil {
							t.Error(err)
						}
						claimed.Add(int64(rows))
					}
				})
			}
			wg.Wait()
			if created, err := s.Replay(t.Context(), "mail", store.EventFilter{}); err != nil || created != 0 {
				t.Errorf("a replay created %d deliveries: %v", created, err)
			}
			// A receiver gets the level that the application has chosen.
			if err := s.Transaction(t.Context(), pgxTx, func(_ context.Context, tx any, _ store.Store) error {
				var got string
				if err := tx.(pgx.Tx).QueryRow(t.Context(), "SHOW transaction_isolation").Scan(&got); err != nil || got != level {
					t.Errorf("a receiver's transaction is %s, %v", got, err)
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
}

// claimOnce claims a few rows, as a relay does with a queue in the same database or without.
func claimOnce(ctx context.Context, s store.Store, inTransaction bool) (n int, err error) {
	request := store.ClaimRequest{Relay: "relay", Receivers: []string{"mail", "stock"}, Limit: 7, Lease: time.Minute}
	if !inTransaction {
		rows, err := s.Claim(ctx, request)
		return len(rows), err
	}
	err = s.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		rows, err := in.Claim(ctx, request)
		n = len(rows)
		return err
	})
	return n, err
}

// Under REPEATABLE READ two replays alongside a fast worker would create a delivery twice.
func TestReplayRefusesRepeatableRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		tx, err := b.pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		if _, err := b.store.WithTx(tx).Replay(t.Context(), "mail", store.EventFilter{}); err == nil || !strings.Contains(err.Error(), "READ COMMITTED") {
			t.Errorf("error %v, want one that names READ COMMITTED", err)
		}
	})
}

// What another transaction does to a row decides what a cancel that waits for it counts.
func TestCancelWaitsForTheRow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		for _, c := range []struct {
			name, change    string
			cancelled, busy int
		}{
			{"settled", "DELETE FROM waybill.delivery", 0, 0},
			{"claimed", "UPDATE waybill.delivery SET status = 'claimed', claimed_by = 'relay', claimed_at = now()", 0, 1},
			{"unchanged", "UPDATE waybill.delivery SET target = target", 1, 0},
		} {
			b.fire(1)
			run(t, b.pool, "DELETE FROM waybill.delivery WHERE receiver = 'stock'")
			other, err := b.pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			run(t, other, c.change)
			done := make(chan error, 1)
			go func() {
				cancelled, busy, err := b.store.Cancel(t.Context(), store.Filter{})
				if err == nil && (cancelled != c.cancelled || busy != c.busy) {
					err = fmt.Errorf("cancelled %d and busy %d, want %d and %d", cancelled, busy, c.cancelled, c.busy)
				}
				done <- err
			}()
			b.until("the cancel waits", func() bool { return count(t, b.pool, waitingSQL) > 0 })
			if err := errors.Join(other.Commit(t.Context()), <-done); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			run(t, b.pool, "DELETE FROM waybill.delivery")
		}
	})
}

// The database refuses one of the outcomes. The others can be recorded without it.
func TestAckWithARefusedValue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		run(t, b.pool, `ALTER TABLE waybill.history ADD CHECK (error <> 'refused')`)
		b.fire(10)
		var acks []store.Ack
		for i, d := range b.take(b.claim(20, "mail", "stock")...) {
			ack := store.Ack{Message: d.Claim(), Status: waybill.Failed, Error: "broken"}
			if i%3 == 0 {
				ack.Status = waybill.Pending
			}
			if i == 3 || i == 7 {
				ack.Error = "refused"
			}
			acks = append(acks, ack)
		}
		for _, refused := range [][]store.Ack{acks, acks[3:4]} {
			if _, err := b.store.Ack(t.Context(), refused); err == nil || !strings.Contains(err.Error(), "violates check constraint") {
				t.Errorf("%d outcomes: got error %v, want that of the database", len(refused), err)
			}
		}
		if results, err := b.store.Ack(t.Context(), acks[:3]); err != nil || fmt.Sprint(results) != "[recorded recorded recorded]" {
			t.Errorf("the others: %v, %v", results, err)
		}
		// In a transaction the run fails, and its error has to say why.
		err := b.store.Transaction(t.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
			_, err := in.Ack(ctx, acks[3:4])
			return err
		})
		if err == nil || !strings.Contains(err.Error(), "violates check constraint") {
			t.Errorf("in a transaction: got error %v, want that of the database", err)
		}
	})
}

// Two transactions that change the same rows must lock them in the same order.
func TestOperatorsLockRowsInOneOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const rows, rounds = 200, 10
		b := setup(t, 4)
		run(t, b.pool, `
WITH e AS (INSERT INTO waybill.event (name, version, payload) VALUES ('filled', 1, '{}') RETURNING id)
INSERT INTO waybill.delivery (id, event_id, receiver, target, target_digest, max_attempts, available_at, due_at)
SELECT i, e.id, 'mail', i::text, sha256(i::text::bytea), 5, now(), now() FROM e, generate_series(1, $1::integer) AS i ORDER BY random()`, rows)
		deadlocks := func() int {
			for _, conn := range b.pool.AcquireAllIdle(t.Context()) { // each reports its own
				flushCounters(t, conn)
				conn.Release()
			}
			return count(t, b.pool, "SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()")
		}
		before := deadlocks()
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for range rounds {
					if _, _, err := b.store.Cancel(t.Context(), store.Filter{Limit: rows / 2}); err != nil {
						t.Error(err)
					}
					if _, err := b.store.Retry(t.Context(), store.Filter{Status: waybill.Cancelled, Limit: rows}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if n := deadlocks() - before; n != 0 {
			t.Errorf("%d deadlocks", n)
		}
		owed := count(t, b.pool, "SELECT count(*) FROM waybill.delivery")
		settled := count(t, b.pool, "SELECT count(*) FROM waybill.history WHERE retried_at IS NULL")
		if owed+settled != rows {
			t.Errorf("%d rows are owed and %d settled, want %d in all", owed, settled, rows)
		}
	})
}
