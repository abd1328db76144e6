package turns_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

func (b *testBundle) begin(level pgx.TxIsoLevel) pgx.Tx {
	tx := must(b.pool.BeginTx(b.Context(), pgx.TxOptions{IsoLevel: level}))(b.T)
	b.Cleanup(func() { tx.Rollback(b.Context()) })
	return tx
}

func (b *testBundle) fireIn(tx waybill.Tx, name string) {
	b.Helper()
	must(b.store.Fire(b.Context(), tx, job{name}))(b.T)
}

func TestFireWaitsForTheSameKey(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered(), pgx.QueryExecModeCacheStatement)
	for n := 1; n <= 3; n += 2 { // the second time, the row of the lock exists
		first, second := fmt.Sprint("a", n), fmt.Sprint("a", n+1)
		tx := b.begin(pgx.ReadCommitted)
		b.fireIn(tx, first)
		fired := make(chan error)
		go func() {
			_, err := b.store.FireAll(t.Context(), job{second})
			fired <- err
		}()
		poll.Until(t, "the second Fire waits", func() (waits bool) {
			const text = `SELECT count(*) = 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
			return b.pool.QueryRow(t.Context(), text).Scan(&waits) == nil && waits
		})
		b.fire(fmt.Sprint("b", n))
		b.claims(fmt.Sprint("b", n))
		must(0, tx.Commit(t.Context()))(t)
		must(0, <-fired)(t)
		b.claims(first)
		b.succeed(first)
		b.claims(second)
		b.succeed(fmt.Sprint(second, " b", n))
	}
}

func TestLateCommitOfAnUnorderedKey(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, with(waybill.Flow{Key: byLetters}), pgx.QueryExecModeCacheStatement)
	tx := b.begin(pgx.ReadCommitted)
	b.fireIn(tx, "a1")
	b.fire("a2")
	b.claims("a2")
	must(0, tx.Commit(t.Context()))(t)
	b.claims("a1")
}

func TestSerializableTransactionsOfOtherKeysDoNotConflict(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered(), pgx.QueryExecModeCacheStatement)
	for n := range 2 {
		one, other := b.begin(pgx.Serializable), b.begin(pgx.Serializable)
		b.fireIn(one, fmt.Sprint("a", n))
		b.fireIn(other, fmt.Sprint("b", n))
		b.fireIn(one, fmt.Sprint("c", n))
		b.fireIn(other, fmt.Sprint("d", n))
		must(0, one.Commit(t.Context()))(t)
		must(0, other.Commit(t.Context()))(t)
	}
}

func TestLockedRowDelaysOnlyItsKey(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered(), pgx.QueryExecModeCacheStatement)
	b.fire("a1 a2 b1")
	tx := b.begin(pgx.ReadCommitted)
	must(tx.Exec(t.Context(), "SELECT FROM shop.delivery ORDER BY id LIMIT 1 FOR UPDATE"))(t)
	b.claims("b1")
	b.advance(5 * time.Second)
	b.claims("")
	must(0, tx.Rollback(t.Context()))(t)
	b.advance(5 * time.Second)
	b.claims("a1")
}

func TestLockedRowLeavesTheLimitToOthers(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, with(waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}), pgx.QueryExecModeCacheStatement)
	b.fire("a1 a2")
	must(b.begin(pgx.ReadCommitted).Exec(t.Context(), "SELECT FROM shop.delivery ORDER BY id LIMIT 1 FOR UPDATE"))(t)
	b.claims("a2")
}

func TestOneClaimAtATime(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, with(waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}), pgx.QueryExecModeCacheStatement)
	b.claims("")
	b.fire("a1 a2")
	tx, inside := b.begin(pgx.ReadCommitted), *b
	inside.store = b.store.(*postgres.Store).WithTx(tx)
	inside.claims("a1")
	b.claims("")
	must(0, tx.Commit(t.Context()))(t)
	b.claims("")
}

// Behind a pooler, and with database/sql, the values travel as text.
func TestValuesAsText(t *testing.T) {
	t.Parallel()
	scenario := func(b *testBundle) {
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "b", Rate: new(1000.0)})
		b.fire("a1")
		b.fire("a2 b1")
		b.claims("a1 b1")
		b.fail("a1")
		b.end("b1", store.Ack{Status: waybill.Pending, Deferred: true, Wait: time.Hour, Postpone: time.Minute})
		b.claims("")
		b.waits("a", flow.Failed)
		must(flow.Of(b.store).Flows(b.Context()))(b.T)
		b.cancel("a1", waybill.Failed)
		b.claims("a2")
	}
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		scenario(onPostgres(t, ordered(), mode))
	}
	b := onPostgres(t, ordered(), pgx.QueryExecModeCacheStatement)
	db := stdlib.OpenDBFromPool(b.pool)
	defer db.Close()
	tx := must(db.Begin())(t)
	defer tx.Rollback()
	b.store = b.store.(*postgres.Store).WithTx(waybill.FromSQL(tx))
	scenario(b)
}

func TestCancelIsUndoneWithoutItsNote(t *testing.T) {
	t.Parallel()
	b := onPostgres(t, ordered(), pgx.QueryExecModeCacheStatement)
	b.fire("a1 a2")
	b.claims("a1")
	b.fail("a1")
	b.claims("")
	must(b.pool.Exec(t.Context(), "ALTER TABLE shop.flow_note ADD CHECK (false)"))(t)
	if _, _, err := b.store.Cancel(t.Context(), store.Filter{Status: waybill.Failed}); err == nil {
		t.Error("the cancel reports success, and its key stays blocked")
	}
	if failed := must(b.store.Matching(t.Context(), store.Filter{Status: waybill.Failed}))(t); failed != 1 {
		t.Errorf("%d failed deliveries show why the key is blocked, want 1", failed)
	}
}
