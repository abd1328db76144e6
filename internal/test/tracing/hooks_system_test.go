//go:build system || soak

package tracing_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// The remedy of docs/operate/tracing.md for a pool with a hook that requires a tenant.
func TestOwnConnectionsAvoidTheHooksOfAPool(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	type tenantKey struct{}
	var calls, ran atomic.Int64
	url := services.Migrated(t)
	config := services.PoolConfig(t, url)
	config.PrepareConn = func(ctx context.Context, _ *pgx.Conn) (bool, error) {
		calls.Add(1)
		if ctx.Value(tenantKey{}) == nil {
			return true, errors.New("no tenant")
		}
		return true, nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	check(err)
	defer pool.Close()

	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{Key: "mail", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error {
		ran.Add(1)
		return nil
	}})
	st, err := postgres.NewFromURL(url, reg)
	check(err)
	defer st.Close()
	plain := services.Pool(t, url)
	_, err = river.Migrate(t.Context(), plain)
	check(err)
	queue, err := river.Open(t.Context(), plain)
	check(err)
	defer start(t, t.Context(), func(ctx context.Context) error { return bridge.Run(ctx, st, queue) })()

	request := context.WithValue(t.Context(), tenantKey{}, "acme")
	check(pgx.BeginFunc(request, pool, func(tx pgx.Tx) error {
		_, err := st.Fire(request, tx, event("order.placed"))
		return err
	}))
	poll.Until(t, "the receiver has run", func() bool { return ran.Load() > 0 })
	if calls.Load() != 1 {
		t.Errorf("the hook was called %d times, want only for the request", calls.Load())
	}
}
