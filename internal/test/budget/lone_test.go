package budget_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type claimCounter struct {
	store.Store
	claims *atomic.Int64
}

func (c claimCounter) Claim(ctx context.Context, request store.ClaimRequest) ([]store.Claimed, error) {
	c.claims.Add(1)
	return c.Store.Claim(ctx, request)
}

// An API fires an event now and then, and finally a burst of which most send no notification.
func TestBudgetOfALoneEvent(t *testing.T) {
	type order struct{ At time.Time }
	keyed := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(order) string { return "acme" })}
	for name, c := range map[string]struct {
		processes  int
		flow       *waybill.Flow
		undeclared bool // in the API
		claims     float64
	}{
		"one process":     {processes: 1, claims: 1.5},
		"eight processes": {processes: 8, claims: 12},
		"ordered":         {processes: 3, flow: keyed, claims: 15},
		"undeclared":      {processes: 3, undeclared: true, claims: 5},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			url := services.Migrated(t)
			var claims, ran, longestWait atomic.Int64
			open := func(declares bool) (*postgres.Store, func(func(pgx.Tx) error) error) {
				reg, pool := waybill.NewRegistry("shop"), services.Pool(t, url)
				waybill.Declare[order](reg, "order")
				if declares {
					waybill.On(reg, "job", func(_ context.Context, o order) error {
						longestWait.Store(max(longestWait.Load(), int64(time.Since(o.At))))
						ran.Add(1)
						return nil
					}, waybill.Options{Flow: c.flow})
				}
				st, err := postgres.Open(t.Context(), pool, reg)
				if err != nil {
					t.Fatal(err)
				}
				return st, func(f func(pgx.Tx) error) error { return pgx.BeginFunc(t.Context(), pool, f) }
			}
			var running sync.WaitGroup
			ctx, stop := context.WithCancel(t.Context())
			defer running.Wait()
			defer stop()
			for range c.processes {
				st, _ := open(true)
				running.Go(func() {
					options := bridge.Options{Slots: 10, Logger: slog.New(slog.DiscardHandler)}
					if err := bridge.Run(ctx, claimCounter{st, &claims}, local.New(), options); err != nil {
						t.Error(err)
					}
				})
			}
			time.Sleep(3 * time.Second)
			api, inTx := open(!c.undeclared)
			fire := func(events int, gap time.Duration) {
				claims.Store(0)
				longestWait.Store(0)
				ran.Store(0)
				for range events {
					if err := inTx(func(tx pgx.Tx) error { _, err := api.Fire(ctx, tx, order{time.Now()}); return err }); err != nil {
						t.Fatal(err)
					}
					time.Sleep(gap)
				}
				time.Sleep(200 * time.Millisecond)
				wait := time.Duration(longestWait.Load())
				t.Logf("%.1f claims for each of %d events, which waited up to %s", float64(claims.Load())/float64(events), events, wait)
				if ran.Load() != int64(events) || wait > 150*time.Millisecond {
					t.Errorf("%d of %d events have run", ran.Load(), events)
				}
			}
			fire(1, time.Second)
			// Relays race for each row in the database. If one still has it locked when the winner's worker takes it, the row
			// is released, and they all keep looking. That is rare, so one event may be left out.
			const events = 8
			var each []int64
			for range events + 1 {
				fire(1, 530*time.Millisecond)
				each = append(each, claims.Load())
			}
			slices.Sort(each)
			var total int64
			for _, n := range each[:events] {
				total += n
			}
			if float64(total) > events*c.claims {
				t.Errorf("the budget is %v claims, but the events have needed %v", c.claims, each)
			}
			fire(20, time.Millisecond)
		})
	}
}

// A relay that kept looking after each notification would find these rows too. Its next poll is far away.
func TestNothingWaitsBecauseOfALoneEvent(t *testing.T) {
	type job struct{ FailsOnce bool }
	for name, after := range map[string]func(*testing.T, *postgres.Store, *pgxpool.Pool) any{
		"a short backoff": func(*testing.T, *postgres.Store, *pgxpool.Pool) any { return job{FailsOnce: true} },
		"a short delay": func(*testing.T, *postgres.Store, *pgxpool.Pool) any {
			return waybill.Envelope{Event: job{}, DueAt: time.Now().Add(200 * time.Millisecond)}
		},
		"an open import has used up the notifications": func(t *testing.T, st *postgres.Store, pool *pgxpool.Pool) any {
			tx, err := pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { tx.Rollback(context.Background()) })
			for range 20 {
				time.Sleep(time.Millisecond)
				if _, err := st.Fire(t.Context(), tx, job{}); err != nil {
					t.Fatal(err)
				}
			}
			return job{}
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var succeeded atomic.Int64
			reg, pool := waybill.NewRegistry("shop"), services.Pool(t, services.Migrated(t))
			waybill.Declare[job](reg, "job")
			waybill.On(reg, "run", func(ctx context.Context, j job) error {
				if j.FailsOnce && waybill.DeliveryFrom(ctx).Attempt == 1 {
					return errors.New("busy")
				}
				succeeded.Add(1)
				return nil
			}, waybill.Options{Backoff: waybill.Backoff{Base: 100 * time.Millisecond, Max: 100 * time.Millisecond}})
			st, err := postgres.Open(t.Context(), pool, reg)
			if err != nil {
				t.Fatal(err)
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() {
				options := bridge.Options{Poll: 20 * time.Second, Logger: slog.New(slog.DiscardHandler)}
				if err := bridge.Run(t.Context(), st, local.New(), options); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(3 * time.Second)
			_, first := st.FireAll(t.Context(), job{})
			time.Sleep(20 * time.Millisecond)
			_, second := st.FireAll(t.Context(), after(t, st, pool))
			time.Sleep(store.NotifiedFor)
			if err := errors.Join(first, second); err != nil || succeeded.Load() != 2 {
				t.Errorf("%d of 2 jobs have succeeded, and the error is %v", succeeded.Load(), err)
			}
		})
	}
}
