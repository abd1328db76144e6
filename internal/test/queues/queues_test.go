package queues_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestMainJob fires events in the application's transactions, and delivers them through Asynq and River.
func TestMainJob(t *testing.T) {
	t.Parallel()
	quiet := slog.New(slog.DiscardHandler)
	for suffix, newDatabase := range map[string]func(testing.TB, ...stores.Options) *stores.Database{
		"": stores.Postgres, " on MySQL": stores.MySQL,
	} {
		bubble.Run(t, "Asynq"+suffix, func(t *testing.T) {
			deliverOrders(t, newDatabase(t, patient), func() (backend.TaskBackend, error) {
				return asynq.New(services.NewRedisClient(t, services.Redis(t)), asynq.Options{Logger: quiet})
			})
		})
		bubble.Run(t, "River"+suffix, func(t *testing.T) {
			db := newDatabase(t, patient)
			deliverOrders(t, db, func() (backend.TaskBackend, error) {
				pool := db.Pool
				if pool == nil {
					pool = services.Pool(t, services.Postgres(t))
				}
				if _, err := river.Migrate(t.Context(), pool); err != nil {
					return nil, err
				}
				return river.Open(t.Context(), pool, river.Options{Logger: quiet})
			})
		})
	}
}

var patient = stores.Options{Timeout: time.Hour}

// fireAndEnd fires an event in a transaction of the application, which is of pgx on PostgreSQL.
func fireAndEnd(ctx context.Context, db *stores.Database, st store.Store, event any, commit bool) error {
	if st, ok := st.(*postgres.Store); ok {
		tx, err := db.Pool.Begin(ctx)
		if err != nil {
			return err
		}
		if _, err = st.Fire(ctx, tx, event); err != nil || !commit {
			return errors.Join(err, tx.Rollback(ctx))
		}
		return tx.Commit(ctx)
	}
	tx, err := db.SQL().BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if _, err = st.(*mysql.Store).Fire(ctx, waybill.FromSQL(tx), event); err != nil || !commit {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// deliverOrders checks what holds after any delay, because the leases of runs last longer than a test may. Each
// committed order succeeds once, in the order of its customer, and no two runs of a customer overlap.
func deliverOrders(t *testing.T, db *stores.Database, open func() (backend.TaskBackend, error)) {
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
	reg := waybill.NewRegistry("shop")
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

	st := db.Open(reg)
	queue, err := open()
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
		commit := n%5 != 4
		check(fireAndEnd(ctx, db, st, o, commit))
		if commit {
			want[o.Customer] = append(want[o.Customer], n)
		}
	}
	poll.Until(t, "nothing is owed", func() bool { return db.Count("delivery") == 0 })
	stop()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the receiver saw other orders (-want +got):\n%s", diff)
	}
}
