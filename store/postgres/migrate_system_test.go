//go:build system || soak

package postgres

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// A transaction of the application is open for long. What fires after the change must not
// wait for it.
func TestFireWhileAChangeWaits(t *testing.T) {
	t.Parallel()
	b := setup(t, 6)
	long, err := b.pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer long.Rollback(context.Background())
	if _, err := b.store.Fire(t.Context(), long, orderPlaced{1}); err != nil {
		t.Fatal(err)
	}
	dropped := make(chan error, 1)
	go func() { dropped <- Drop(context.Background(), b.pool) }()
	b.until("the change waits", func() bool { return count(t, b.pool, waitingSQL) > 0 })
	for range 3 {
		b.fire(1)
	}
	select {
	case err := <-dropped:
		t.Errorf("the change ended before the transaction: %v", err)
	default:
	}
	if err := long.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := <-dropped; err != nil {
		t.Error(err)
	}
}

func TestABlockedChangeGivesUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lock   string
		change func(ctx context.Context, b *testBundle, opts Options) error
	}{
		"migrate": {"LOCK TABLE waybill.version", func(ctx context.Context, b *testBundle, opts Options) error {
			_, err := Migrate(ctx, b.pool, opts)
			return err
		}},
		"drop": {"SELECT FROM waybill.pause", func(ctx context.Context, b *testBundle, opts Options) error {
			return Drop(ctx, b.pool, opts)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, 2)
			config := b.pool.Config().ConnConfig
			conn, err := pgx.ConnectConfig(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close(context.Background())
			run(t, conn, "BEGIN")
			run(t, conn, c.lock)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err = c.change(ctx, b, Options{Timeout: 200 * time.Millisecond})
			if err == nil || ctx.Err() != nil {
				t.Fatalf("got %v after the minute of the test, want an error before", err)
			}
			if !strings.Contains(err.Error(), "pg_stat_activity") {
				t.Errorf("the error is %v, want it to say where to look", err)
			}
		})
	}
}
