package services

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestPostgresFollowsTheSimulatedClock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		conn := login(t, Migrated(t))
		defer conn.Close(context.Background())
		execute(t, conn, "BEGIN; SELECT now()")
		time.Sleep(time.Hour)
		execute(t, conn, "SELECT pg_sleep(0.02)") // takes no simulated time
		for clock, want := range map[string]time.Duration{
			"now()": 0, "transaction_timestamp()": 0, "clock_timestamp()": time.Hour, "statement_timestamp()": time.Hour,
		} {
			if got := selectValue[time.Time](t, conn, "SELECT "+clock).Sub(bubble.Start); got != want {
				t.Errorf("%s is %s after the start, want %s", clock, got, want)
			}
		}
	})
}

// CONTRIBUTING.md lists these limits.
func TestLimitsOfSimulatedTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		conn := login(t, Migrated(t))
		defer conn.Close(context.Background())
		execute(t, conn, "SET lock_timeout = '5ms'")
		for _, fact := range []string{
			"current_setting('lock_timeout') = '5ms'",
			"set_config('lock_timeout', '5ms', true) = '0'",
			"set_config('work_mem', '5MB', true) = '5MB'",
			"(SELECT xact_start = now() FROM pg_stat_activity WHERE pid = pg_backend_pid())",
			"GREATEST(CURRENT_TIMESTAMP, CURRENT_DATE, LOCALTIMESTAMP, 'now') < now()",
		} {
			if !selectValue[bool](t, conn, "SELECT "+fact) {
				t.Errorf("not true: %s", fact)
			}
		}
		client := NewRedisClient(t, Redis(t))
		client.Set(t.Context(), "key", "", 24*time.Hour)
		time.Sleep(48 * time.Hour)
		if n, err := client.Exists(t.Context(), "key").Result(); n != 1 {
			t.Errorf("the key has expired in simulated time: %v", err)
		}
	})
}

func TestTimePassesWhileAStatementWaitsForALock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := Migrated(t)
		holder := login(t, url)
		execute(t, holder, "SELECT pg_advisory_lock(1)")
		time.AfterFunc(time.Minute, func() { holder.Close(context.Background()) })
		PostgresExec(t, url, "SELECT pg_advisory_lock(1)")
		if waited := time.Since(bubble.Start); waited != time.Minute {
			t.Errorf("the statement has waited for %s, want a minute", waited)
		}
	})
}

// The first session's request frees the lock and then waits for it, so no request ends after the second has got it.
func TestALockThatIsFreedDuringARequestTakesNoTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := Migrated(t)
		first := login(t, url)
		defer first.Close(context.Background())
		execute(t, first, "SELECT pg_advisory_lock(1)")
		var second sync.WaitGroup
		defer second.Wait()
		second.Go(func() { PostgresExec(t, url, "SELECT pg_advisory_lock(1)") })
		synctest.Wait()
		execute(t, first, "SELECT pg_advisory_unlock(1); SELECT pg_advisory_lock(1)")
		if waited := time.Since(bubble.Start); waited != 0 {
			t.Errorf("the sessions have waited for %s", waited)
		}
	})
}

func TestASessionIsOnlyBlockedWhileTheHolderOfItsLockIsIdle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := Migrated(t)
		holder, waiter, observer := login(t, url), login(t, url), login(t, url)
		defer waiter.Close(context.Background())
		defer observer.Close(context.Background())
		database, _ := simulations.Load(holder.Config().Database)

		execute(t, holder, "SELECT pg_advisory_lock(1)")
		var sessions sync.WaitGroup
		defer sessions.Wait()
		sessions.Go(func() { execute(t, waiter, "SELECT pg_advisory_lock(1)") })
		synctest.Wait() // only returns once the link has found the session blocked

		pid := holder.PgConn().PID()
		sessions.Go(func() {
			defer holder.Close(context.Background())
			_, _ = holder.Exec(context.Background(), "SELECT pg_sleep(600)") // until it is ended below
		})
		const sleeps = "SELECT wait_event IS NOT DISTINCT FROM 'PgSleep' FROM pg_stat_activity WHERE pid = $1"
		for !selectValue[bool](t, observer, sleeps, pid) {
			bubble.Outside(t, func() { time.Sleep(time.Millisecond) })
		}
		if database.(*simulation).isBlocked(waiter.PgConn().PID()) {
			t.Error("the session is blocked, although the holder is running")
		}
		selectValue[bool](t, observer, "SELECT pg_terminate_backend($1)", pid)
	})
}

func TestNotificationsArriveBeforeTheClockMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		url := Migrated(t)
		listener := login(t, url)
		defer listener.Close(context.Background())
		execute(t, listener, "LISTEN news")
		PostgresExec(t, url, "NOTIFY news")
		_, ofPostgres := listener.WaitForNotification(ctx)

		client := NewRedisClient(t, Redis(t))
		subscriber := client.Subscribe(ctx, "news")
		defer subscriber.Close()
		bubble.Tick() // lets the server confirm
		client.Publish(ctx, "news", "")
		_, ofRedis := subscriber.ReceiveMessage(ctx)
		if waited := time.Since(bubble.Start); ofPostgres != nil || ofRedis != nil || waited >= time.Millisecond {
			t.Errorf("after %s: PostgreSQL: %v, Redis: %v", waited, ofPostgres, ofRedis)
		}
	})
}

// lib/pq connects in the background when the test's context ends, to cancel the statement of an open transaction.
func TestALinkIsRefusedAfterTheEndOfItsTest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := Redis(t)
		var options *redis.Options
		t.Cleanup(func() {
			conn, err := options.Dialer(context.Background(), "tcp", options.Addr)
			if !errors.Is(err, net.ErrClosed) {
				t.Errorf("got %v, want a refusal", err)
			}
			if err == nil {
				conn.Close()
			}
		})
		options = RedisOptions(t, url)
	})
}
