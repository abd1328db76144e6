package postgres

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// Receivers that use the application's pool can hold all of its connections for longer than
// a lease.
func TestExtendWhileThePoolIsInUse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		b.fire(2)
		taken := b.take(b.claim(4, "mail", "stock")...)
		config := b.pool.Config()
		config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error { // gives the role its rights
			_, err := conn.Exec(ctx, "SET default_transaction_read_only = off")
			return err
		}
		b.alter("SET default_transaction_read_only = on")
		var prepared, logins atomic.Int64
		config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { logins.Add(1); return nil }
		config.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) { prepared.Add(1); return true, nil }
		pool := newPoolOf(t, config)
		s := b.open(pool)
		conn, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Release()
		prepared.Store(0)
		logins.Store(0)
		var extensions sync.WaitGroup
		for _, d := range taken {
			extensions.Go(func() {
				if held, err := s.Extend(t.Context(), d.Claim(), time.Hour); err != nil || !held {
					t.Errorf("extended: %t, %v", held, err)
				}
			})
		}
		extensions.Wait()
		if logins.Load() != 1 || prepared.Load() != int64(len(taken)) {
			t.Errorf("%d logins and %d calls of the pool's hook for %d extensions", logins.Load(), prepared.Load(), len(taken))
		}
		const extended = "SELECT count(*) FROM waybill.delivery WHERE lease_expires_at > now() + interval '30 minutes'"
		if n := count(t, conn, extended); n != len(taken) {
			t.Errorf("%d leases were extended, want %d", n, len(taken))
		}
	})
}

func TestOutcomeWaitsForThePoolWithoutASpareConnection(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(context.Context) error{
		"refused": func(context.Context) error { return errors.New("too many connections") },
		"silent":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, 1)
			b.fire(1)
			taken := b.take(b.claim(1, "mail")...)
			var full atomic.Bool
			config := b.pool.Config()
			config.BeforeConnect = func(ctx context.Context, _ *pgx.ConnConfig) error {
				if full.Load() {
					return connect(ctx)
				}
				return nil
			}
			pool := newPoolOf(t, config)
			s := b.open(pool)
			time.AfterFunc(2*time.Second, services.FillPool(t, pool))
			full.Store(true)
			results, err := s.Ack(t.Context(), []store.Ack{{Message: taken[0].Claim(), Status: waybill.Succeeded}})
			if err != nil || results[0] != store.Recorded {
				t.Errorf("results %v, %v", results, err)
			}
		})
	}
}

// After a switchover, the spare connection leads to the old primary too.
func TestSpareConnectionIsReplacedWhenWritesAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		pool := newPoolOf(t, b.pool.Config())
		s := b.open(pool)
		services.FillPool(t, pool)
		if err := s.operations.send(t.Context(), exec("SET default_transaction_read_only = on")); err != nil {
			t.Fatal(err)
		}
		process := store.Process{ID: "worker", Kind: "worker"}
		if err := s.Heartbeat(t.Context(), process); err == nil {
			t.Fatal("the spare connection accepts writes")
		}
		if err := s.Heartbeat(t.Context(), process); err != nil {
			t.Errorf("the next call: %v", err)
		}
	})
}

func TestSlowLoginOpensNoSpareConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		var logins atomic.Int64
		config := b.pool.Config()
		config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error {
			logins.Add(1)
			time.Sleep(2 * time.Second)
			return nil
		}
		if _, err := b.open(newPoolOf(t, config)).Now(t.Context()); err != nil || logins.Load() != 1 {
			t.Errorf("%d logins (%v), want 1", logins.Load(), err)
		}
	})
}

func TestSpareConnectionEndsWithThePool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		var closed atomic.Int64
		config := b.pool.Config()
		config.BeforeClose = func(*pgx.Conn) { closed.Add(1) }
		pool := newPoolOf(t, config)
		free := services.FillPool(t, pool)
		if _, err := b.open(pool).Now(t.Context()); err != nil {
			t.Fatal(err)
		}
		free()
		pool.Close()
		time.Sleep(200 * time.Millisecond)
		if closed.Load() != 2 {
			t.Errorf("%d connections are closed, want that of the pool and the spare one", closed.Load())
		}
	})
}

func TestTransactionOfTheProgramWaitsForThePool(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		pool := newPoolOf(t, b.pool.Config())
		s, began := b.open(pool), time.Now()
		time.AfterFunc(2*time.Second, services.FillPool(t, pool))
		err := s.Transaction(t.Context(), "", func(context.Context, any, store.Store) error { return nil })
		if err != nil || time.Since(began) < 2*time.Second {
			t.Errorf("it has ended after %s with %v", time.Since(began), err)
		}
	})
}

func TestCallsShareTheTriesOfARefusedSpareConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		var refuse atomic.Bool
		var refused atomic.Int64
		config := b.pool.Config()
		config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error {
			if refuse.Load() {
				refused.Add(1)
				return errors.New("the database system is starting up")
			}
			return nil
		}
		pool := newPoolOf(t, config)
		s := b.open(pool)
		services.FillPool(t, pool)
		refuse.Store(true)
		time.AfterFunc(3*time.Second, func() { refuse.Store(false) })
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() {
				if _, err := s.Now(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if refused.Load() > 6 {
			t.Errorf("%d logins in 3 s, want at most two a second", refused.Load())
		}
	})
}

// While its hook runs, the only connection of the pool counts as in use.
func TestPoolOfOneWithASlowHookRecovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, 1)
		config := b.pool.Config()
		config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			return clock.Sleep(ctx, 15*time.Millisecond), nil
		}
		pool := newPoolOf(t, config)
		s := b.open(pool).operations
		free := services.FillPool(t, pool)
		for _, full := range []bool{true, false} {
			if _, err := s.Now(t.Context()); err != nil || s.PoolFullSince().IsZero() == full {
				t.Errorf("the pool is full: %t, and has been reported since %s (%v)", full, s.PoolFullSince(), err)
			}
			free()
		}
	})
}
