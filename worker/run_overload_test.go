package worker_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type poolUser = func(context.Context, *pgxpool.Pool) error

func query(ctx context.Context, pool *pgxpool.Pool) error {
	_, err := pool.Exec(ctx, "SELECT 1")
	return err
}

func timeOut(ctx context.Context, _ *pgxpool.Pool) error {
	<-ctx.Done()
	return ctx.Err()
}

// withFullPool fires an event, and calls test while the program holds the pool's only connection.
func withFullPool(t *testing.T, run poolUser, attempts int, test func(b realBundle, starts *atomic.Int64, free func())) {
	withPool(t, services.FillPool, run, attempts, test)
}

func withPool(
	t *testing.T, occupy func(testing.TB, *pgxpool.Pool) func(), run poolUser, attempts int,
	test func(b realBundle, starts *atomic.Int64, free func()),
) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		config := services.PoolConfig(t, services.Migrated(t))
		config.MaxConns = 1
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Second) // for the spare connection to close
		defer pool.Close()
		open := func(reg *waybill.Registry) store.Store {
			st, err := postgres.Open(t.Context(), pool, reg)
			if err != nil {
				t.Fatal(err)
			}
			return st
		}
		var starts atomic.Int64
		b := setupReal(t, open, receiver("", func(ctx context.Context, _ *waybill.Delivery) error {
			starts.Add(1)
			return run(ctx, pool)
		}, waybill.Options{Timeout: 2 * time.Second, MaxAttempts: attempts, Backoff: waybill.Backoff{Base: time.Second}}))
		b.fire()
		free := occupy(t, pool)
		defer free()
		test(b, &starts, free)
	})
}

func TestFullPoolUsesUpNoAttempts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run      poolUser
		status   waybill.Status
		attempts int
	}{
		"the receiver's timeout": {query, waybill.Succeeded, 1},
		"the query's own timeout": {func(ctx context.Context, pool *pgxpool.Pool) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			if err := query(ctx, pool); err != nil {
				return fmt.Errorf("load the order: %v", err)
			}
			return nil
		}, waybill.Succeeded, 1},
		"another error counts":                   {func(context.Context, *pgxpool.Pool) error { return errors.New("sold out") }, waybill.Failed, 2},
		"a timeout counts once the pool is free": {timeOut, waybill.Failed, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withFullPool(t, c.run, 2, func(b realBundle, _ *atomic.Int64, free func()) {
				b.relayFor(20 * time.Second)
				free()
				b.relayFor(20 * time.Second)
				b.stop()
				b.want(c.status, c.attempts, "")
			})
		})
	}
}

func TestOnlyAttemptWaitsForTheFullPool(t *testing.T) {
	t.Parallel()
	for status, run := range map[waybill.Status]poolUser{waybill.Succeeded: query, waybill.Failed: timeOut} {
		t.Run(string(status), func(t *testing.T) {
			withFullPool(t, run, 1, func(b realBundle, starts *atomic.Int64, free func()) {
				b.relayFor(20 * time.Second)
				free()
				b.relayFor(20 * time.Second)
				b.stop()
				b.want(status, 1, "")
				if starts.Load() != 1 {
					b.Errorf("%d starts, want 1", starts.Load())
				}
			})
		})
	}
}

func TestFullPoolIsAnExcuseAfterASnooze(t *testing.T) {
	var snoozed atomic.Bool
	withFullPool(t, func(ctx context.Context, pool *pgxpool.Pool) error {
		if !snoozed.Swap(true) {
			return waybill.Snooze(16 * time.Minute) // longer than an overload may last
		}
		return query(ctx, pool)
	}, 2, func(b realBundle, _ *atomic.Int64, free func()) {
		b.relayFor(time.Second)
		time.Sleep(16 * time.Minute)
		b.relayFor(20 * time.Second)
		free()
		b.relayFor(20 * time.Second)
		b.stop()
		b.want(waybill.Succeeded, 1, "")
	})
}

// The receiver's own slow queries can be what fills the pool.
func TestPoolThatStaysFullUsesUpAttemptsInTheEnd(t *testing.T) {
	withFullPool(t, query, 2, func(b realBundle, starts *atomic.Int64, free func()) {
		for range 60 {
			b.relayFor(time.Second)
			time.Sleep(time.Minute)
		}
		free()
		b.stop()
		b.want(waybill.Failed, 2, "timeout")
		if starts.Load() > 30 {
			b.Errorf("%d starts, want growing waits between them", starts.Load())
		}
	})
}

func TestBusyPoolOnlyAffectsReceiversThatWaitForIt(t *testing.T) {
	t.Parallel()
	crowd := func(t testing.TB, pool *pgxpool.Pool) func() { return services.CrowdPool(t, pool, 4*time.Second) }
	for name, c := range map[string]struct {
		occupy                func(testing.TB, *pgxpool.Pool) func()
		run                   poolUser
		maxAttempts, attempts int
		status                waybill.Status
	}{
		"the only attempt starts":           {crowd, func(context.Context, *pgxpool.Pool) error { return nil }, 1, 1, waybill.Succeeded},
		"another timeout counts":            {crowd, timeOut, 2, 2, waybill.Failed},
		"also while the pool is stuck":      {services.FillPool, timeOut, 2, 2, waybill.Failed},
		"a wait for the pool doesn't count": {crowd, query, 2, 0, waybill.Pending},
	} {
		t.Run(name, func(t *testing.T) {
			withPool(t, c.occupy, c.run, c.maxAttempts, func(b realBundle, _ *atomic.Int64, free func()) {
				b.relayFor(time.Duration(c.maxAttempts) * 4 * time.Second)
				time.Sleep(3 * time.Second)
				free()
				b.stop()
				b.want(c.status, c.attempts, "")
			})
		})
	}
}
