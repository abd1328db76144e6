//go:build system || soak

package river_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestInsertsPassAWaitingMigration(t *testing.T) {
	t.Parallel()
	pool, ctx := connect(t, services.Postgres(t)), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	logger, _ := logtest.New()
	older, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: logger})
	must(nil, err)
	must(older.Migrate(ctx, rivermigrate.DirectionUp, &rivermigrate.MigrateOpts{TargetVersion: 5}))
	reader, err := pool.Begin(ctx)
	must(nil, err)
	defer reader.Rollback(context.Background())
	must(reader.Exec(ctx, "SELECT FROM river_job"))

	migrated := make(chan error, 1)
	go func() {
		_, err := river.Migrate(ctx, pool)
		migrated <- err
	}()
	poll.Until(t, "the migration waits", func() (waits bool) {
		must(nil, pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_locks WHERE relation = 'river_job'::regclass AND NOT granted)`).Scan(&waits))
		return waits
	})
	must(pool.Exec(ctx, `SET LOCAL lock_timeout = '20s'; INSERT INTO river_job (kind, args, max_attempts) VALUES ('own', '{}', 1)`))
	must(nil, reader.Rollback(ctx))
	must(nil, <-migrated)
	must(nil, open(t, pool).Check(ctx, queue))
}

func TestCheckNamesAMissingStandby(t *testing.T) {
	t.Parallel()
	server := services.OwnPostgres(t)
	pool := connect(t, server.URL+"&synchronous_commit=on")
	if _, err := river.Migrate(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	b := open(t, pool)
	server.Exec(`ALTER SYSTEM SET synchronous_standby_names = 'db2'`, `SELECT pg_reload_conf()`)
	poll.Until(t, "the check to name the standby", func() bool {
		err := b.Check(t.Context(), queue)
		return err != nil && strings.Contains(err.Error(), "db2")
	})
}

// The old primary keeps its connections. Each role has its own pool, so none helps another.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	ctx, old := t.Context(), services.OwnPostgres(t)
	connect := func(url string) *pgxpool.Pool {
		return services.Pool(t, url+"&target_session_attrs=read-write")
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
