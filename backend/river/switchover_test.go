package river_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The old primary keeps its connections. Each role has its own pool, so none helps another.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	ctx, old := t.Context(), services.OwnPostgres(t)
	connect := func(url string) *pgxpool.Pool {
		pool, err := pgxpool.New(ctx, url+"&target_session_attrs=read-write")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		return pool
	}
	if _, err := river.Migrate(ctx, connect(old.URL)); err != nil {
		t.Fatal(err)
	}
	standby, both := services.OwnStandby(t, old)
	role := func() *river.Backend {
		b, err := river.Open(ctx, connect(both), river.Options{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	relay, worker, status := role(), role(), role()
	var last atomic.Int64
	var consuming sync.WaitGroup
	t.Cleanup(consuming.Wait)
	consuming.Go(func() {
		_ = worker.Consume(ctx, "used", 1, func(_ context.Context, m waybill.Message) error { last.Store(m.DeliveryID); return nil })
	})
	send := func(queue string, id int64) {
		poll.Until(t, "an insert", func() bool {
			return relay.Enqueue(ctx, queue, []waybill.Message{{DeliveryID: id, ClaimedBy: "relay", ClaimedAt: time.Now()}}) == nil
		})
	}
	send("used", 1)
	poll.Until(t, "a job of the old primary", func() bool { return last.Load() == 1 })

	old.Exec("ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
	standby.Exec("SELECT pg_promote()")
	send("used", 2)
	send("unused", 3)
	poll.Until(t, "a job of the new primary", func() bool { return last.Load() == 2 })
	poll.Until(t, "the depth on the new primary", func() bool {
		depth, err := status.Depth(ctx, "unused")
		return err == nil && *depth.Ready == 1
	})
}
