package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

const month = 30 * 24 * time.Hour

// settleOld records deliveries of mail that have succeeded, 40 days ago. They are the only
// ones of their events.
func (b *testBundle) settleOld(n int) {
	b.Helper()
	b.store.SetClockOffset(-40 * 24 * time.Hour)
	defer b.store.SetClockOffset(0)
	b.fire(n)
	run(b, b.pool, "DELETE FROM waybill.delivery WHERE receiver = 'stock'")
	var acks []store.Ack
	for _, d := range b.take(b.claim(n, "mail")...) {
		acks = append(acks, succeeded(d))
	}
	if _, err := b.store.Ack(b.Context(), acks); err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) events() int { return count(b, b.pool, "SELECT count(*) FROM waybill.event") }

// A delete by hand must not lose a delivery.
func TestOwedEventsCannotBeDeletedByHand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		b.fire(1)
		_, err := b.pool.Exec(t.Context(), "DELETE FROM waybill.event")
		if sqlState(err) != "23503" || b.events() != 1 {
			t.Errorf("got %v, and %d events are left", err, b.events())
		}
	})
}

// While a prune waits for its locks, another transaction makes deliveries of events that it
// has chosen.
func TestPruneLooksAgainAfterItsLocks(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"a delivery is owed again": `INSERT INTO waybill.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT min(id), 'new', '', 1, now(), now() FROM waybill.event`,
		"a delivery was sent again and has settled": `INSERT INTO waybill.history (delivery_id, event_id, receiver, target, target_digest,
       outcome, attempts, starts, max_attempts, due_at, claimed_by, ended_at)
SELECT 1, min(id), 'new', '', '', 'succeeded', 1, 1, 1, now(), '', now() FROM waybill.event`,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, 3)
			b.settleOld(3)
			tx, err := b.pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback(context.Background())
			run(t, tx, "LOCK TABLE waybill.event IN EXCLUSIVE MODE") // reads go on
			var pruned store.Pruned
			done := make(chan error, 1)
			go func() {
				var err error
				pruned, err = b.store.Prune(t.Context(), store.PruneRequest{Keep: month})
				done <- err
			}()
			b.until("the prune waits", func() bool { return count(t, b.pool, waitingSQL) > 0 })
			run(t, tx, change)
			if err := errors.Join(tx.Commit(t.Context()), <-done); err != nil || pruned.Events != 2 || b.events() != 1 {
				t.Errorf("pruned %+v and left %d events, want 2 and 1: %v", pruned, b.events(), err)
			}
		})
	}
}

// Under REPEATABLE READ a prune would not see what was sent again while it waited.
func TestPruneRefusesRepeatableRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 3)
		tx, err := b.pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback(context.Background())
		if _, err := b.store.WithTx(tx).Prune(t.Context(), store.PruneRequest{Keep: month}); err == nil || !strings.Contains(err.Error(), "READ COMMITTED") {
			t.Errorf("error %v, want one that names READ COMMITTED", err)
		}
	})
}

// Events that a wrong clock dated into the future must not keep the older ones behind them.
func TestPrunePassesFutureEvents(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		b.settleOld(6)
		run(t, b.pool, "UPDATE waybill.event SET recorded_at = now() + interval '1 year' WHERE id <= 3")
		if n := b.prune(2); n != 3 || b.events() != 3 {
			t.Errorf("pruned %d events and left %d, want 3 and 3", n, b.events())
		}
	})
}

// prune goes through all old events in batches, and returns how many events it has deleted.
func (b *testBundle) prune(limit int) (events int64) {
	b.Helper()
	for after := int64(0); ; {
		pruned, err := b.store.Prune(b.Context(), store.PruneRequest{Keep: month, After: after, Limit: limit})
		if err != nil || (pruned.Next != 0 && pruned.Next <= after) {
			b.Fatalf("after event %d: %+v, %v", after, pruned, err)
		}
		events += pruned.Events + pruned.Payloads
		if after = pruned.Next; after == 0 {
			return events
		}
	}
}

// Each Keep has its own oldest events. A batch must not pass over those of another one.
func TestPruneWithSeveralKeeps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 2)
		b.settleOld(40)
		run(t, b.pool, `UPDATE waybill.event SET recorded_at = now() - interval '1 day',
       keep_seconds = CASE WHEN id % 10 = 0 THEN 3600 WHEN id % 10 = 5 THEN 1000000 WHEN id < 35 THEN 60 END`)
		run(t, b.pool, `UPDATE waybill.history SET ended_at = now() - interval '1 day'`)
		run(t, b.pool, `INSERT INTO waybill.delivery (event_id, receiver, target_digest, max_attempts, available_at, due_at)
SELECT i, 'new', '', 1, now(), now() FROM generate_series(1, 3) AS i`)
		if n := b.prune(3); n != 28+4-3 {
			t.Errorf("%d events lost their payload, want 28 with a Keep of a minute and 4 of an hour, without 3 that are owed", n)
		}
	})
}

// Sixteen sessions do what operators, relays and workers do, with the same events.
func TestOperatorsBesideAPrune(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const events, sessions, rounds = 400, 16, 12
		b := setup(t, sessions)
		b.settleOld(events)
		steps := []func(ctx context.Context) error{
			func(ctx context.Context) error {
				_, err := b.store.Prune(ctx, store.PruneRequest{Keep: month, Limit: 20})
				return err
			},
			func(ctx context.Context) error {
				_, err := b.store.Retry(ctx, store.Filter{Status: waybill.Succeeded, Limit: 7})
				return err
			},
			func(ctx context.Context) error {
				_, err := b.store.Replay(ctx, "stock", store.EventFilter{Limit: 7})
				return err
			},
			func(ctx context.Context) error {
				_, _, err := b.store.Cancel(ctx, store.Filter{Limit: 5})
				return err
			},
			func(ctx context.Context) error {
				taken, err := b.store.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: claimIn(t, b.store, 5, "mail", "stock")})
				var acks []store.Ack
				for _, d := range taken {
					acks = append(acks, succeeded(d))
				}
				_, ackErr := b.store.Ack(ctx, acks)
				return errors.Join(err, ackErr)
			},
		}
		before := b.deadlocks()
		var wg sync.WaitGroup
		for i := range sessions {
			wg.Go(func() {
				for round := range rounds {
					if err := steps[(i+round)%len(steps)](t.Context()); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if n := b.deadlocks() - before; n != 0 {
			t.Errorf("%d deadlocks", n)
		}
		lost := count(t, b.pool, `
SELECT count(*) FROM (SELECT event_id FROM waybill.delivery UNION ALL SELECT event_id FROM waybill.history) AS d
 WHERE NOT EXISTS (SELECT FROM waybill.event WHERE id = event_id)`)
		if lost != 0 {
			t.Errorf("%d deliveries or attempts have lost their event", lost)
		}
	})
}

// deadlocks returns how many the server has ended in this database.
func (b *testBundle) deadlocks() int {
	b.Helper()
	for _, conn := range b.pool.AcquireAllIdle(b.Context()) { // each reports its own
		flushCounters(b, conn)
		conn.Release()
	}
	return count(b, b.pool, "SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()")
}

// The place of a time is found among many rows, even alongside a long transaction.
func TestSinceFindsThePlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const events, within = 3_000, 10
		b := setup(t, 2)
		run(t, b.pool, `
INSERT INTO waybill.event (id, name, version, recorded_at)
SELECT 3 * i, 'filled', 1, now() - make_interval(mins => $1 - i - CASE WHEN i % 7 = 0 THEN -50 ELSE 0 END)
  FROM generate_series(1, $1::integer) AS i`, events)
		place := strings.ReplaceAll(sinceSQL("event", "recorded_at"), "100000", fmt.Sprint(3*within))
		place = strings.ReplaceAll(place, "%s", "$1")
		for _, minutes := range []int{0, 1, 100, 1500, 2900, 2999, 5000} {
			since := time.Now().Add(-time.Duration(minutes) * time.Minute)
			all := count(t, b.pool, "SELECT count(*) FROM waybill.event WHERE recorded_at >= $1::timestamptz", since)
			found := count(t, b.pool, "SELECT count(*) FROM waybill.event WHERE recorded_at >= $1::timestamptz AND "+place, since)
			read := count(t, b.pool, "SELECT count(*) FROM waybill.event WHERE "+place, since)
			if found != all || read > all+60+50+within {
				t.Errorf("since %d minutes ago: found %d of %d events among %d", minutes, found, all, read)
			}
		}
	})
}
