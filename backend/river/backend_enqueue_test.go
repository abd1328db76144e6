package river_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
)

func TestJobColumns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		claimedAt := time.Date(2025, 11, 30, 10, 53, 20, 1000, time.UTC)
		b.enqueue(t, []waybill.Message{{DeliveryID: 42, ClaimedBy: "relay:1:ab", ClaimedAt: claimedAt}})
		want := `state = 'available' AND kind = 'waybill.delivery' AND queue = 'waybill-mail' AND max_attempts = 1 AND attempt = 0
		AND priority = 1 AND tags = '{}' AND metadata = '{}' AND unique_key IS NULL AND scheduled_at = '2025-11-30T10:53:20.000001Z'
		AND args = '{"delivery_id": 42, "claimed_by": "relay:1:ab", "claimed_at": "2025-11-30T10:53:20.000001Z"}'`
		if b.jobs(t, want) != 1 {
			rows, _ := b.pool.Query(t.Context(), "SELECT to_jsonb(j)::text FROM river_job j")
			jobs, err := pgx.CollectRows(rows, pgx.RowTo[string])
			t.Errorf("jobs %s, %v", jobs, err)
		}
	})
}

// A replaced now() simulates a database clock that is an hour behind the relay's.
func TestEnqueueWithClockAhead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		b.exec(t, `CREATE SCHEMA behind;
		CREATE FUNCTION behind.now() RETURNS timestamptz STABLE LANGUAGE sql AS $$ SELECT pg_catalog.now() - interval '1 hour' $$`)
		pool := connect(t, b.url+"&search_path=behind,pg_catalog,public")
		var now time.Time
		if err := pool.QueryRow(t.Context(), "SELECT now()").Scan(&now); err != nil || time.Since(now) < 50*time.Minute {
			t.Fatalf("the database's time is %s: %v", now, err)
		}
		b.Backend = open(t, pool, river.Options{Schema: "public"})
		var calls atomic.Int64
		backendtest.Consume(t, b, queue, 1, count(&calls))
		b.enqueue(t, []waybill.Message{{DeliveryID: 1, ClaimedBy: "relay", ClaimedAt: now}})
		poll.Until(t, "the message arrives", func() bool { return calls.Load() == 1 })
	})
}

// If the answer to the commit is lost, the result of all messages is unknown.
func TestEnqueueCommitWithoutAnswer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		proxy := fault.NewProxy(t, address(t, b.url))
		behindProxy := open(t, connect(t, through(t, b.url, proxy.Addr())))
		// A constraint trigger makes the commit wait for a lock of the test.
		b.exec(t, `CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER wait AFTER INSERT ON river_job DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wait()`)
		returned := make(chan error, 1)
		err := b.inTx(func(tx pgx.Tx) error {
			if _, err := tx.Exec(t.Context(), "SELECT pg_advisory_xact_lock(1)"); err != nil {
				return err
			}
			go func() { returned <- behindProxy.Enqueue(t.Context(), queue, messages(1, 10)) }()
			poll.Until(t, "the commit waits", func() bool {
				var n int
				err := b.pool.QueryRow(t.Context(), "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted AND database = (SELECT oid FROM pg_database WHERE datname = current_database())").Scan(&n)
				return err == nil && n == 1
			})
			proxy.HoldToClient()
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the jobs are committed", func() bool { return b.jobs(t, "true") == 10 })
		proxy.Cut()
		err = <-returned
		if partial, ok := errors.AsType[*backend.EnqueueError](err); !ok || partial.Err == nil || partial.NotSent != nil || partial.Rejected != nil {
			t.Errorf("error %+v, want one that lists no messages", err)
		}
	})
}

// A deferred constraint rejects its row only at the commit.
func TestEnqueueRejectedAtCommit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		b.exec(t, `CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no' USING ERRCODE = 'check_violation'; END $$;
		CREATE CONSTRAINT TRIGGER reject AFTER INSERT ON river_job DEFERRABLE INITIALLY DEFERRED
			FOR EACH ROW WHEN (new.args->>'delivery_id' = '37') EXECUTE FUNCTION reject()`)
		err := b.Enqueue(t.Context(), queue, messages(1, 100))
		partial, ok := errors.AsType[*backend.EnqueueError](err)
		if !ok || partial.Err != nil || partial.NotSent != nil || len(partial.Rejected) != 1 || partial.Rejected[0].DeliveryID != 37 {
			t.Errorf("error %+v, want delivery 37 rejected", err)
		}
		if n := b.jobs(t, "true"); n != 99 {
			t.Errorf("%d jobs, want 99", n)
		}
	})
}

func TestEnqueueNothingSent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		ended, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
		defer cancel()
		for name, c := range map[string]struct {
			ctx     context.Context
			backend *river.Backend
			text    string
		}{
			"no tables":        {t.Context(), open(t, b.pool, river.Options{Schema: "absent"}), "absent"},
			"read-only":        {t.Context(), open(t, connect(t, b.url+"&default_transaction_read_only=on")), "read-only"},
			"deadline is over": {ended, b.Backend, "deadline"},
		} {
			err := c.backend.Enqueue(c.ctx, queue, messages(1, 200))
			partial, ok := errors.AsType[*backend.EnqueueError](err)
			if !ok || partial.Err == nil || !strings.Contains(err.Error(), c.text) || len(partial.NotSent) != 200 {
				t.Errorf("%s: error %v, want 200 messages not sent and a text with %q", name, err, c.text)
			}
		}
	})
}

func TestEnqueueTxOfOtherDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, other := setup(t), setup(t)
		err := other.inTx(func(tx pgx.Tx) error {
			if err := b.EnqueueTx(t.Context(), tx, queue, messages(1, 1)); !errors.Is(err, backend.ErrOtherDatabase) {
				t.Errorf("got %v, want ErrOtherDatabase", err)
			}
			_, err := tx.Exec(t.Context(), "SELECT 1") // the transaction must still work
			return err
		})
		if err != nil {
			t.Error(err)
		}
		for _, tx := range []any{nil, "tx", (*sql.Tx)(nil)} {
			if err := b.EnqueueTx(t.Context(), tx, queue, messages(1, 1)); !errors.Is(err, backend.ErrOtherDatabase) {
				t.Errorf("enqueue with a transaction of type %T: %v, want ErrOtherDatabase", tx, err)
			}
		}
	})
}

// The connections of the store and of the queue can have different search_paths.
func TestEnqueueTxWithOtherSearchPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		store := connect(t, b.url+"&search_path=pg_catalog")
		err := pgx.BeginFunc(t.Context(), store, func(tx pgx.Tx) error { return b.EnqueueTx(t.Context(), tx, queue, messages(1, 3)) })
		if err != nil {
			t.Fatal(err)
		}
		if n := b.jobs(t, "true"); n != 3 {
			t.Errorf("%d jobs, want 3", n)
		}
	})
}

// Each commit notifies workers, even right after a transaction that was rolled back.
func TestEnqueueTxNotifies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t)
		listener, err := pgx.ConnectConfig(t.Context(), b.pool.Config().ConnConfig)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close(context.Background())
		if _, err := listener.Exec(t.Context(), `LISTEN "public.river_insert"`); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for range 5 {
			rollback := errors.New("roll back")
			err := b.inTx(func(tx pgx.Tx) error {
				return errors.Join(b.EnqueueTx(t.Context(), tx, queue, messages(1, 1)), rollback)
			})
			if !errors.Is(err, rollback) {
				t.Fatal(err)
			}
			if err := b.inTx(func(tx pgx.Tx) error { return b.EnqueueTx(t.Context(), tx, queue, messages(1, 1)) }); err != nil {
				t.Fatal(err)
			}
			if _, err := listener.WaitForNotification(ctx); err != nil {
				t.Fatalf("wait for the notification of a commit: %v", err)
			}
		}
	})
}
