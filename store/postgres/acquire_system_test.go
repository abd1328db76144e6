//go:build system || soak

package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func TestLockedRowDoesNotKeepTheSpareConnection(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b := setup(t, 1)
	b.fire(1)
	taken := b.take(b.claim(1, "mail")...)
	pool := newPoolOf(t, b.pool.Config())
	s := b.open(pool).operations.withTimeout(time.Minute)
	services.FillPool(t, pool)
	locking := b.beginAt(pgx.ReadCommitted)
	run(t, locking, "SELECT FROM waybill.delivery FOR UPDATE")
	extended := make(chan error, 1)
	go func() {
		_, err := s.Extend(t.Context(), taken[0].Claim(), time.Hour)
		extended <- err
	}()
	b.until("the extension waits", func() bool { return len(extended) > 0 || count(t, locking, lockWaitsSQL) > 0 })
	if _, err := s.Now(t.Context()); err != nil {
		t.Errorf("the next call: %v", err)
	}
	// After an error, a worker would blame the row, because its other calls succeed.
	if err := errors.Join(locking.Rollback(t.Context()), <-extended); err != nil {
		t.Errorf("the extension: %v", err)
	}
}

const lockWaitsSQL = `SELECT count(*) FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY(pg_blocking_pids(pid))`

// Fire sets no limit of its own inside a transaction, as when a schedule fires an ordered event.
func TestTransactionDoesNotKeepTheSpareConnection(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b := setup(t, 1)
	pool := newPoolOf(t, b.pool.Config())
	s := b.open(pool).operations.withTimeout(time.Minute)
	services.FillPool(t, pool)
	run(t, b.beginAt(pgx.ReadCommitted), "LOCK TABLE waybill.event")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	err := s.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		_, err := in.FireAll(ctx, orderPlaced{1})
		return err
	})
	if state := sqldb.State(err); state != sqldb.LockNotAvailable && state != cancelled {
		t.Errorf("the transaction ended with %v, want a timeout of the server", err)
	}
}

func TestSlowStatementLeavesTheSpareConnectionForThePool(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b := setup(t, 1)
	pool := newPoolOf(t, b.pool.Config())
	s := b.open(pool).operations.withTimeout(5 * time.Minute)
	run(t, b.pool, "CREATE SEQUENCE tries")
	free := services.FillPool(t, pool)
	slow := make(chan error, 1)
	go func() { // only its first try is slow
		slow <- s.send(t.Context(), exec("SELECT pg_sleep(CASE nextval('tries') WHEN 1 THEN 3600 ELSE 0 END)"))
	}()
	b.until("the statement runs", func() bool { return count(t, b.pool, "SELECT is_called::int FROM tries") == 1 })
	if _, err := s.Now(t.Context()); err != nil {
		t.Errorf("the next call: %v", err)
	}
	if tries := count(t, b.pool, "SELECT last_value FROM tries"); tries != 1 {
		t.Errorf("%d tries on the spare connection", tries)
	}
	free()
	if err := <-slow; err != nil {
		t.Errorf("the slow call: %v", err)
	}
}
