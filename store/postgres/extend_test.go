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
		pool := newPoolOf(t, config)
		s := b.open(pool)
		conn, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Release()
		var extensions sync.WaitGroup
		for _, d := range taken {
			extensions.Go(func() {
				if held, err := s.Extend(t.Context(), d.Claim(), time.Hour); err != nil || !held {
					t.Errorf("extended: %t, %v", held, err)
				}
			})
		}
		extensions.Wait()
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
