package bridge_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestMainJob fires events in the application's transactions, and delivers them through each real queue.
func TestMainJob(t *testing.T) {
	t.Parallel()
	quiet := slog.New(slog.DiscardHandler)
	bubble.Run(t, "Asynq", func(t *testing.T) {
		deliverOrders(t, func(*pgxpool.Pool) (backend.TaskBackend, error) {
			return asynq.New(services.NewRedisClient(t, services.Redis(t)), asynq.Options{Logger: quiet})
		})
	})
	bubble.Run(t, "River", func(t *testing.T) {
		deliverOrders(t, func(pool *pgxpool.Pool) (backend.TaskBackend, error) {
			if _, err := river.Migrate(t.Context(), pool); err != nil {
				return nil, err
			}
			return river.Open(t.Context(), pool, river.Options{Logger: quiet})
		})
	})
	t.Run("RabbitMQ", func(t *testing.T) {
		t.Parallel()
		bubble.WallClock(t) // its client always reads its socket
		deliverOrders(t, func(*pgxpool.Pool) (backend.TaskBackend, error) {
			return amqp.Open(services.RabbitMQ(t), amqp.Options{Logger: quiet})
		})
	})
}

// deliverOrders checks what holds after any delay, because the leases of runs last longer than a test may. Each
// committed order succeeds once, in the order of its customer, and no two runs of a customer overlap.
func deliverOrders(t *testing.T, open func(*pgxpool.Pool) (backend.TaskBackend, error)) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	type order struct {
		Customer string
		N        int
	}
	var mu sync.Mutex
	var running sync.Map
	want, got := map[string][]int{}, map[string][]int{}
	reg := waybill.NewRegistry()
	waybill.Declare[order](reg, "order.placed")
	byCustomer := &waybill.Flow{Key: waybill.KeyOf(func(o order) string { return o.Customer }), Ordered: true}
	waybill.On(reg, "ledger", func(ctx context.Context, o order) error {
		if _, overlaps := running.Swap(o.Customer, true); overlaps {
			t.Errorf("%+v runs alongside another order of its customer", o)
		}
		defer running.Delete(o.Customer)
		time.Sleep(time.Millisecond)
		if o.N%7 == 0 && waybill.DeliveryFrom(ctx).Attempt == 1 {
			return waybill.RetryAfter(time.Millisecond)
		}
		mu.Lock()
		defer mu.Unlock()
		got[o.Customer] = append(got[o.Customer], o.N)
		return nil
	}, waybill.Options{Flow: byCustomer, Lease: time.Hour})

	pool := services.Pool(t, services.Migrated(t))
	st, err := postgres.Open(t.Context(), pool, reg, postgres.Options{Timeout: time.Hour})
	check(err)
	queue, err := open(pool)
	check(err)
	defer queue.(io.Closer).Close()
	ctx, cancel := context.WithCancel(t.Context())
	var process sync.WaitGroup
	stop := func() {
		cancel()
		process.Wait()
	}
	defer stop()
	process.Go(func() {
		if err := bridge.Run(ctx, st, queue, bridge.Options{Logger: slog.New(slog.DiscardHandler)}); ctx.Err() == nil {
			t.Errorf("Run has ended early: %v", err)
		}
	})

	for n := range 40 {
		o := order{Customer: fmt.Sprint("customer", n%4), N: n}
		tx, err := pool.Begin(ctx)
		check(err)
		_, err = st.Fire(ctx, tx, o)
		check(err)
		if n%5 == 4 {
			check(tx.Rollback(ctx))
			continue
		}
		check(tx.Commit(ctx))
		want[o.Customer] = append(want[o.Customer], n)
	}
	poll.Until(t, "nothing is owed", func() bool {
		var owed int
		check(pool.QueryRow(ctx, "SELECT count(*) FROM waybill.delivery").Scan(&owed))
		return owed == 0
	})
	stop()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the receiver saw other orders (-want +got):\n%s", diff)
	}
}
