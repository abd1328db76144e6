package turns_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

func (b *testBundle) begin(level pgx.TxIsoLevel) pgx.Tx {
	tx := must(b.db.Pool.BeginTx(b.Context(), pgx.TxOptions{IsoLevel: level}))(b.T)
	b.Cleanup(func() { tx.Rollback(b.Context()) })
	return tx
}

func (b *testBundle) fireIn(tx waybill.Tx, name string) {
	b.Helper()
	must(b.store.Fire(b.Context(), tx, job{name}))(b.T)
}

// Behind a pooler, and with database/sql, the values travel as text.
func TestValuesAsText(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		scenario := func(b *testBundle) {
			b.limit(flow.Setting{Scope: flow.OneKey, Target: "b", Rate: new(1000.0)})
			b.fire("a1")
			b.fire("a2 b1")
			b.claims("a1 b1")
			b.fail("a1")
			b.end("b1", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: time.Minute})
			b.claims("")
			b.waits("a", flow.Failed)
			must(flowrows.TableOf(b.store).Flows(b.Context()))(b.T)
			b.cancel("a1", waybill.Failed)
			b.claims("a2")
		}
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
			scenario(onPostgresInMode(t, ordered(), mode))
		}
		b := onPostgres(t, ordered())
		in, tx := b.db.Begin(b.store)
		defer tx.Rollback()
		b.store = in
		scenario(b)
	})
}

func TestCancelIsUndoneWithoutItsTurnRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		b.fire("a1 a2")
		b.claims("a1")
		b.fail("a1")
		b.claims("")
		must(b.db.Pool.Exec(t.Context(), "ALTER TABLE shop.flow_note ADD CHECK (false)"))(t)
		if _, _, err := b.store.Cancel(t.Context(), store.Filter{Status: waybill.Failed}); err == nil {
			t.Error("the cancel reports success, and its key stays blocked")
		}
		if failed := must(b.store.Matching(t.Context(), store.CountRequest{Filter: store.Filter{Status: waybill.Failed}}))(t); failed != 1 {
			t.Errorf("%d failed deliveries show why the key is blocked, want 1", failed)
		}
	})
}

// entriesRead returns how many rows and index entries one claim reads.
func (b *testBundle) entriesRead(limit int) (entries int) {
	b.Helper()
	const text = `SELECT sum(pg_stat_get_xact_tuples_returned(oid))::integer FROM pg_class WHERE relnamespace = 'shop'::regnamespace`
	var before int
	var rows []store.Claimed
	must(0, b.store.Transaction(b.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
		must(0, tx.(pgx.Tx).QueryRow(ctx, text).Scan(&before))(b.T)
		rows = must(in.Claim(ctx, store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: limit, Lease: time.Hour}))(b.T)
		return tx.(pgx.Tx).QueryRow(ctx, text).Scan(&entries)
	}))(b.T)
	if len(rows) != limit {
		b.Fatalf("claimed %d rows, want %d", len(rows), limit)
	}
	for _, row := range rows {
		b.queued[b.nameOf(row.DeliveryID)] = row.Message
	}
	return entries - before
}

func TestClaimReadsOnlyItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		must(b.db.Pool.Exec(t.Context(), "ANALYZE"))(t) // the connections keep their plans for empty tables
		b.fire("a1")
		b.claims("a1")
		var names []string
		for n := range 3000 {
			key := string([]rune{'b' + rune(n%20), 'a' + rune(n/20%20), 'a' + rune(n/400)})
			names = append(names, key+"1", key+"2")
		}
		b.fire(strings.Join(names, " "))
		for b.db.Count("flow_note") > 0 {
			b.claim(1)
		}
		for _, statistics := range []string{"SELECT", "ANALYZE"} {
			must(b.db.Pool.Exec(t.Context(), statistics))(t)
			b.db.Advance(time.Minute)
			b.claim(20) // moves the starts
			if entries := b.entriesRead(10); entries > 300 {
				t.Errorf("after %s, a claim of 10 rows among 3,000 keys reads %d entries, want at most 300", statistics, entries)
			}
		}
	})
}

func TestTurnRequestOfALongTransactionIsRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		b.claims("")
		tx := b.begin(pgx.ReadCommitted)
		b.fireIn(tx, "a1")
		must(tx.Exec(t.Context(), "SELECT pg_sleep(0.3)"))(t)
		for _, name := range []string{"b1", "c1", "d1"} {
			b.fire(name)
			b.claims(name)
		}
		must(0, tx.Commit(t.Context()))(t)
		b.claims("a1")
	})
}

func TestReceiversShareTheLockOfAKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg := ordered()
		reg.Add(waybill.Receiver{Key: "feed", Event: "job", Options: reg.Receiver(receiver).Options, Run: reg.Receiver(receiver).Run})
		b := onPostgres(t, reg)
		b.fire("a1")
		if locks := b.db.Count("flow_lock"); locks != 1 {
			t.Errorf("one key has %d locks, which two transactions can take in opposite order", locks)
		}
	})
}

func TestAckNotifiesARelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := onPostgres(t, ordered())
		b.fire("a1 a2 a3")
		b.claims("a1")
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		listen := func(st store.Store) *atomic.Int64 {
			calls := new(atomic.Int64)
			running.Go(func() {
				st.Listen(t.Context(), store.ListenRequest{Lane: waybill.DefaultLane, Notify: func() { calls.Add(1) }})
			})
			poll.Until(t, "the relay listens", func() bool { return calls.Load() == 1 })
			return calls
		}
		other := listen(b.process(ordered()).store)
		b.succeed("a1")
		poll.Until(t, "the relay of another process is notified", func() bool { return other.Load() == 2 })

		// With this interval, the database sends only one notification.
		b.store = must(postgres.Open(t.Context(), b.db.Pool, ordered(), postgres.Options{Namespace: "shop", NotifyInterval: time.Hour}))(t)
		own := listen(b.store)
		defer b.store.WakeOnOwnWork(waybill.DefaultLane, func(bool) { own.Add(1) })()
		b.claims("a2")
		b.succeed("a2")
		poll.Until(t, "the relay of this process is notified", func() bool { return own.Load() == 2 })
		b.fire("b1")
		poll.Until(t, "the notification was left for Fire", func() bool { return own.Load() == 3 && other.Load() == 3 })
	})
}
