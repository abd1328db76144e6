//go:build system || soak

package postgres

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// A server may end idle transactions, and a receiver may wait longer. Its failure can still
// be recorded.
func TestServerEndsAnIdleTransaction(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	config := b.pool.Config()
	config.ConnConfig.RuntimeParams["idle_in_transaction_session_timeout"] = "100"
	strict := b.open(newPoolOf(t, config))
	b.fire(1)
	d := b.take(b.claim(1, "stock")...)[0]
	if err := runTx(t.Context(), strict, d, func(ctx context.Context, tx any) error {
		run(t, tx.(pgx.Tx), "INSERT INTO stock VALUES (1)")
		b.until("the server ends the transaction", func() bool {
			return count(t, b.pool, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND state LIKE 'idle in transaction%'") == 0
		})
		return nil
	}); err == nil {
		t.Error("the run returned no error")
	}
	results, err := strict.Ack(t.Context(), []store.Ack{{Message: d.Claim(), Status: waybill.Pending, Error: "the transaction has ended"}})
	if err != nil || results[0] != store.Recorded {
		t.Errorf("the failure is %v, %v; want it recorded", results, err)
	}
	if n := count(t, b.pool, "SELECT count(*) FROM stock"); n != 0 {
		t.Errorf("%d rows of a transaction that was ended", n)
	}
}

// unlocked returns how many deliveries no session locks.
func unlocked(t *testing.T, pool *pgxpool.Pool) int {
	t.Helper()
	return count(t, pool, "SELECT count(*) FROM (SELECT FROM waybill.delivery FOR UPDATE SKIP LOCKED) AS free")
}

func TestIdleTransactionWithoutTheServersMessage(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	config := b.pool.Config()
	config.ConnConfig.RuntimeParams["idle_in_transaction_session_timeout"] = "1s"
	config.ConnConfig.RuntimeParams["application_name"] = "idle"
	lossy := openLossy(t, config, "25P03")
	const open = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'idle' AND state <> 'idle'`
	for _, txType := range lossy.Info().TxTypes {
		err := lossy.Transaction(t.Context(), txType, func(ctx context.Context, _ any, in store.Store) error {
			began := time.Now() // on a busy machine, the server has counted for longer
			b.until("the server ends the session", func() bool { return time.Since(began) > time.Second && count(t, b.pool, open) == 0 })
			_, err := in.Ack(ctx, []store.Ack{{Status: waybill.Succeeded}})
			return err
		})
		if !errors.Is(err, store.ErrTxUnusable) {
			t.Errorf("%s: got %v, want %v", txType, err, store.ErrTxUnusable)
		}
	}
}

const settingsSQL = `SELECT string_agg(name || '=' || setting, ',' ORDER BY name) FROM pg_settings
 WHERE name IN ('enable_seqscan', 'enable_bitmapscan', 'enable_sort', 'jit', 'DateStyle', 'statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout')`

// The caller's statements need their own plans, and a pooler may give the connection to
// other programs.
func TestCallsLeaveNoSettings(t *testing.T) {
	t.Parallel()
	b := setup(t, 1)
	settings := func(db database) (all string) {
		t.Helper()
		if err := db.QueryRow(context.Background(), settingsSQL).Scan(&all); err != nil {
			t.Fatal(err)
		}
		return all
	}
	before := settings(b.pool)
	b.fire(1)
	if err := pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
		run(t, tx, "SET LOCAL enable_bitmapscan TO off")
		run(t, tx, "SET LOCAL lock_timeout TO '1h'")
		want := settings(tx)
		claimIn(t, b.store.WithTx(tx), 1, "mail")
		if _, err := b.store.WithTx(tx).FireNow(t.Context(), orderPlaced{2}); err != nil {
			t.Error(err)
		}
		if got := settings(tx); got != want {
			t.Errorf("the caller's transaction has %s, want %s", got, want)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, end := range []error{nil, errors.New("roll back")} {
		if err := b.store.Transaction(t.Context(), "", func(_ context.Context, _ any, in store.Store) error {
			claimIn(t, in, 1, "stock")
			return end
		}); !errors.Is(err, end) {
			t.Error(err)
		}
		if got := settings(b.pool); got != before {
			t.Errorf("the connection has %s, want %s", got, before)
		}
	}
}

// The receiver's deferred triggers run after the ack, and the server has to end the transaction if its worker is gone.
func TestSettingsAfterTheAckOfARun(t *testing.T) {
	t.Parallel()
	b := setup(t, 2, Options{Timeout: time.Minute})
	b.fire(1)
	ack := succeeded(b.take(b.claim(1, "stock")...)[0])
	const change = `SET LOCAL statement_timeout = '1h'; SET LOCAL lock_timeout = '2h'; SET LOCAL jit = on`
	const settings = `SELECT string_agg(current_setting(name), ' ')
	    FROM unnest('{statement_timeout,lock_timeout,jit,enable_seqscan,idle_in_transaction_session_timeout}'::text[]) AS name`
	if _, got := b.ackAndUndo(pgxTx, change, ack, settings); got != "1h 2h on on 1min" {
		t.Errorf("the settings are %s", got)
	}
}

// An extension of the lease locks the row for a moment, and replaces it with a new version.
func TestAckOfARunWaitsForItsRow(t *testing.T) {
	t.Parallel()
	b := setup(t, 4, Options{Timeout: time.Minute})
	b.fire(1)
	ack := succeeded(b.take(b.claim(1, "stock")...)[0])
	var running sync.WaitGroup
	defer running.Wait()
	err := pgx.BeginFunc(t.Context(), b.pool, func(extension pgx.Tx) error {
		run(t, extension, `UPDATE waybill.delivery SET lease_expires_at = lease_expires_at + interval '1 hour'`)
		running.Go(func() {
			if result, _ := b.ackAndUndo(pgxTx, `SET LOCAL lock_timeout = 1`, ack, `SELECT ''`); result != store.Recorded {
				t.Errorf("the ack is %q", result)
			}
		})
		b.until("the ack to outlast the receiver's lock_timeout", func() bool {
			return t.Failed() || count(t, b.pool, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			    AND wait_event_type = 'Lock' AND clock_timestamp() - query_start > interval '50 ms'`) > 0
		})
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
