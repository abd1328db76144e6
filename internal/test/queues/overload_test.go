package queues_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store/postgres"
)

type sale struct{ N int }

type stocktake struct{}

// sharingShop is a program that shares its pool with Waybill. Another program fires its events.
type sharingShop struct {
	t       *testing.T
	url     string
	pool    *pgxpool.Pool
	store   *postgres.Store
	outside *postgres.Store
	logins  atomic.Int64
	open    atomic.Int64 // connections of the pool and of its copies

	mu   sync.Mutex
	seen map[string][]int // by receiver
}

const sharedConns = 12

// startSharingShop calls declare for the shop, and then for the other program.
func startSharingShop(t *testing.T, queueName string, declare func(*sharingShop, *waybill.Registry)) *sharingShop {
	t.Helper()
	s := &sharingShop{t: t, seen: map[string][]int{}}
	log := slog.New(slog.DiscardHandler)
	if queueName == "river" {
		s.url = services.Postgres(t)
		owner := services.Pool(t, s.url)
		_, err := postgres.Migrate(t.Context(), owner, postgres.Options{Logger: log})
		s.ok(err)
		_, err = river.Migrate(t.Context(), owner, river.Options{Logger: log})
		s.ok(err)
	} else {
		s.url = services.Migrated(t)
	}
	config := services.PoolConfig(t, s.url)
	config.MaxConns = sharedConns
	config.AfterConnect = func(context.Context, *pgx.Conn) error { s.logins.Add(1); s.open.Add(1); return nil }
	config.BeforeClose = func(*pgx.Conn) { s.open.Add(-1) }
	var err error
	s.pool, err = pgxpool.NewWithConfig(t.Context(), config)
	s.ok(err)
	t.Cleanup(s.pool.Close)
	open := func(pool *pgxpool.Pool) *postgres.Store {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[sale](reg, "sale")
		declare(s, reg)
		st, err := postgres.Open(t.Context(), pool, reg, postgres.Options{Logger: log})
		s.ok(err)
		return st
	}
	s.store = open(s.pool)
	s.outside = open(services.Pool(t, s.url))
	var queue backend.TaskBackend = local.New()
	if queueName == "river" {
		queue, err = river.Open(t.Context(), s.pool, river.Options{Logger: log})
		s.ok(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := bridge.Run(ctx, s.store, queue, bridge.Options{Logger: log}); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	time.Sleep(2500 * time.Millisecond)
	return s
}

func (s *sharingShop) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sharingShop) record(receiver string) func(context.Context, sale) error {
	return func(_ context.Context, event sale) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.seen[receiver] = append(s.seen[receiver], event.N)
		return nil
	}
}

func (s *sharingShop) saw() map[string][]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.seen)
}

// fire fires the sales 1 to 10, and inserts 11 to 20 with SQL.
func (s *sharingShop) fire() (all []int) {
	for n := 1; n <= 20; n++ {
		if n <= 10 {
			_, err := s.outside.FireNow(s.t.Context(), sale{n})
			s.ok(err)
		} else {
			services.PostgresExec(s.t, s.url, fmt.Sprintf(`INSERT INTO waybill.incoming (name, payload) VALUES ('sale', '{"N": %d}')`, n))
		}
		all = append(all, n)
	}
	return all
}

// problems returns the texts of the status by their kinds.
func (s *sharingShop) problems() map[string]string {
	synctest.Wait() // a statement that runs now began years ago by the simulated clock
	report, err := ops.Status(s.t.Context(), s.outside, nil)
	s.ok(err)
	found := map[string]string{}
	for _, p := range report.Problems {
		found[string(p.Kind)] = p.Text
	}
	return found
}

var overloads = map[string]func(testing.TB, *pgxpool.Pool) (free func()){
	"held": services.FillPool,
	"slow": func(t testing.TB, pool *pgxpool.Pool) func() { return services.CrowdPool(t, pool, 4*time.Second) },
}

func TestDeliveriesContinueWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	for name, overload := range overloads {
		for _, queue := range []string{"local", "river"} {
			bubble.Run(t, name+" "+queue, func(t *testing.T) {
				ordered := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(sale) string { return "all" })}
				s := startSharingShop(t, queue, func(s *sharingShop, reg *waybill.Registry) {
					waybill.On(reg, "plain", s.record("plain"))
					waybill.On(reg, "ordered", s.record("ordered"), waybill.Options{Flow: ordered})
					waybill.On(reg, "subscriber", s.record("subscriber"), waybill.Options{Subscribe: true})
					waybill.Declare[stocktake](reg, "stocktake")
					waybill.On(reg, "schedule", func(ctx context.Context, _ stocktake) error { return s.record("schedule")(ctx, sale{}) })
					waybill.Every(reg, "stocktake", "@every 5s", func(time.Time) stocktake { return stocktake{} })
				})
				free := overload(t, s.pool)
				time.Sleep(10 * time.Millisecond)
				logins := s.logins.Load()
				all := s.fire()
				time.Sleep(7 * time.Second)
				seen := s.saw()
				if !slices.Equal(seen["ordered"], all) || len(seen["plain"]) != len(all) || len(seen["subscriber"]) != len(all) || len(seen["schedule"]) == 0 {
					t.Errorf("after 7 s, the receivers have seen %v", seen)
				}
				if err := s.store.Check(t.Context()); err != nil {
					t.Errorf("the process delivers, and its check says: %v", err)
				}
				if found := s.problems(); len(found) > 0 {
					t.Errorf("after 7 s, the status says %v", found)
				}

				time.Sleep(45 * time.Second)
				if found := s.problems(); len(found) != 1 || !strings.Contains(found["pool_full"], "(pool_max_conns=12)") {
					t.Errorf("within a minute, the status says %v", found)
				}
				if more := s.logins.Load() - logins; queue == "local" && more != 2 { // River's workers have a pool of their own
					t.Errorf("%d logins, want one for each spare connection", more)
				}

				free()
				time.Sleep(20 * time.Second)
				if found := s.problems(); len(found) > 0 {
					t.Errorf("after the overload, the status says %v", found)
				}
				const listenerAndLock = 2
				if open := s.open.Load(); queue == "local" && open != int64(s.pool.Stat().TotalConns())+listenerAndLock {
					t.Errorf("%d connections are open, and the pool has %d", open, s.pool.Stat().TotalConns())
				}
			})
		}
	}
}

// The program's own code can wait for the pool. That must neither make other calls wait, nor change the order of events.
func TestCodeOfTheProgramWaitsForThePool(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"local", "river"} {
		bubble.Run(t, queue, func(t *testing.T) {
			var starts atomic.Int64
			s := startSharingShop(t, queue, func(s *sharingShop, reg *waybill.Registry) {
				isShop := s.store == nil
				targets := func(ctx context.Context, _ sale) ([]waybill.Target, error) {
					return []waybill.Target{{Name: "all"}}, s.pool.Ping(ctx)
				}
				each := func(ctx context.Context, event sale, _ string) error { return s.record("targets")(ctx, event) }
				if isShop {
					waybill.OnEach(reg, "targets", targets, each, waybill.Options{Subscribe: true, Flow: &waybill.Flow{Ordered: true}})
				}
				waybill.OnTx(reg, "transaction", func(ctx context.Context, _ pgx.Tx, event sale) error {
					return s.record("transaction")(ctx, event)
				}, waybill.Options{MaxAttempts: 1})
				reg.AddLane("reports", waybill.LaneOptions{})
				reg.Add(waybill.Receiver{
					Key: "report", Event: "report", Options: waybill.Options{Lane: "reports", Lease: time.Second, Timeout: time.Hour},
					Run: func(ctx context.Context, _ *waybill.Delivery) error {
						starts.Add(1)
						select {
						case <-time.After(time.Minute):
							return s.record("report")(ctx, sale{})
						case <-ctx.Done():
							return ctx.Err()
						}
					},
				})
			})
			free := services.FillPool(t, s.pool)
			all := s.fire()
			time.Sleep(15 * time.Second)
			_, err := s.outside.FireNow(t.Context(), waybill.Event{Name: "report", Payload: []byte(`{}`)})
			s.ok(err)
			if _, err := s.store.FireNow(t.Context(), sale{}); err == nil || !strings.Contains(err.Error(), "connections of the pool are in use") {
				t.Errorf("FireNow: %v", err)
			}
			time.Sleep(3 * time.Minute)
			if seen := s.saw(); len(seen) != 1 || len(seen["report"]) != 1 || starts.Load() != 1 {
				t.Errorf("the report has started %d times, and the receivers have seen %v", starts.Load(), seen)
			}
			if found := s.problems(); found["pool_full"] == "" {
				t.Errorf("the status says %v", found)
			}

			free()
			time.Sleep(20 * time.Second)
			if seen := s.saw(); !slices.Equal(seen["targets"], all) || len(seen["transaction"]) != len(all) {
				t.Errorf("after the overload, the receivers have seen %v", seen)
			}
			if found := s.problems(); len(found) > 0 {
				t.Errorf("after the overload, the status says %v", found)
			}
		})
	}
}
