//go:build system || soak

package incoming_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func TestRelayThatHangsLosesTheLock(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, shop))
	b.insert("a1", "a2")
	b.db.Timeout = time.Second
	hanging := b.newFirer(b.db.Open(b.registry))
	stopped, resume := b.stopInKey()
	var first sync.WaitGroup
	first.Go(func() {
		for !stopped.Load() && t.Context().Err() == nil {
			hanging.Once(t.Context())
		}
	})
	poll.Until(t, "the first relay hangs", stopped.Load)
	poll.Until(t, "the second relay has fired the rows", func() bool {
		b.once()
		return b.state().Waiting == 0
	})
	resume()
	first.Wait()
	b.wantDelivered("a1", "a2")
}

// A batch locks the key a, and waits for b. A Go transaction holds c, and waits for a. When b is free, the batch waits
// for c. The Go transaction has waited longer, so the server would end that one.
func TestGoTransactionWithTwoKeysMeetsNoDeadlock(t *testing.T) {
	t.Parallel()
	kinds := map[string]func(name string) any{
		"ordered keys": func(name string) any { return job{name + "1"} },
		"dedupe keys": func(name string) any {
			return waybill.Envelope{Event: waybill.Event{Name: "other", Payload: []byte("{}")}, DedupeKey: name}
		},
	}
	for kind, event := range kinds {
		meet := func(b *testBundle, batch func() error) error {
			bystander, program := b.begin(event("b")), b.begin(event("c"))
			var batchErr, programErr error
			var running sync.WaitGroup
			start := func(waiters int, f func()) {
				var ended atomic.Bool
				running.Go(func() { f(); ended.Store(true) })
				poll.Until(b, "a call waits or has ended", func() bool { return ended.Load() || b.waiters() >= waiters })
			}
			start(1, func() { batchErr = batch() })
			start(2, func() {
				if _, programErr = b.store.Fire(b.Context(), program, event("a")); errors.Is(programErr, waybill.ErrDuplicate) {
					programErr = nil
				}
				programErr = errors.Join(programErr, program.Commit(b.Context()))
			})
			b.check(bystander.Rollback(b.Context()))
			running.Wait()
			return errors.Join(programErr, batchErr)
		}
		t.Run(kind+"/control with FireAll", func(t *testing.T) {
			t.Parallel()
			b := setup(t, stores.Postgres(t, shop))
			err := meet(b, func() error {
				_, err := b.store.FireAll(t.Context(), event("a"), event("b"), event("c"))
				return err
			})
			if err == nil || !strings.Contains(err.Error(), "deadlock") {
				t.Errorf("the error is %v, want a deadlock", err)
			}
		})
		t.Run(kind+"/relay", func(t *testing.T) {
			t.Parallel()
			b := setup(t, stores.Postgres(t, shop))
			name := map[string]string{"ordered keys": "job", "dedupe keys": "other"}[kind]
			b.db.Exec(`INSERT INTO #incoming (name, payload, dedupe_key)
				SELECT '` + name + `', json_build_object('Name', key || '2'), key FROM unnest('{a,b,c}'::text[]) AS key`)
			b.check(meet(b, func() error { b.once(); return nil }))
			poll.Until(t, "no row waits", func() bool { b.once(); return b.state().Waiting == 0 })
			b.wantLeft(0, 0)
		})
	}
}

func (b *testBundle) waiters() (n int) {
	const text = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'`
	b.check(b.db.Pool.QueryRow(b.Context(), text).Scan(&n))
	return n
}

func TestLockedKeyDelaysOnlyItsOwnRows(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, shop))
	program := b.begin(job{"a0"})
	b.insert("b1", "a1", "c1", "a2", "b2")
	poll.Until(t, "the other keys are fired", func() bool { b.once(); return b.state().Waiting <= 2 })
	b.wantLeft(2, 0)

	// The key becomes free when the relay has passed its first row.
	b.insert("a3", "d1")
	commit := sync.OnceFunc(func() { b.check(program.Commit(t.Context())) })
	b.newFirer(watched{b.store, func(except []int64) {
		if len(except) > 0 {
			commit()
		}
	}}).Once(t.Context())
	commit()
	b.wantDelivered("a0", "a1", "a2", "a3", "b1", "b2", "c1", "d1")
}

func TestPollSkipsDeadRowsBesideAnOldSnapshot(t *testing.T) {
	t.Parallel()
	b := setup(t, stores.Postgres(t, shop))
	b.db.Exec(`INSERT INTO #incoming (name, payload) SELECT 'other', '{}' FROM generate_series(1, 2000)`)
	backup := b.begin()
	_, err := backup.Exec(t.Context(), `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT FROM shop.incoming`)
	b.check(err)
	b.db.Exec(`DELETE FROM #incoming`)
	b.db.Exec(`SELECT setval('#incoming_id_seq', 20000)`)
	entriesRead := func() (n int) {
		b.check(b.store.Transaction(t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
			const text = `SELECT pg_stat_get_xact_tuples_returned('shop.incoming_next'::regclass)`
			var before, after int
			err := tx.(pgx.Tx).QueryRow(ctx, text).Scan(&before)
			b.findWork(in)
			err = errors.Join(err, tx.(pgx.Tx).QueryRow(ctx, text).Scan(&after))
			n = after - before
			return err
		}))
		return n
	}
	b.findWork(b.store)
	if n := entriesRead(); n < 2000 {
		t.Fatalf("the first search read %d entries, so the test shows nothing", n)
	}
	poll.Until(t, "a poll that reads no dead entries", func() bool { return entriesRead() == 0 })
	b.insert("a1")
	if !b.findWork(b.store).Waiting {
		t.Error("the poll misses a new row")
	}
}
