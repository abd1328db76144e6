package metrics_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/metrics"
	"github.com/waybill-go/waybill/internal/test/asynqtraffic"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

var logged *logtest.Log

func TestMain(m *testing.M) {
	logging.Disable()
	var logger *slog.Logger
	logger, logged = logtest.New()
	slog.SetDefault(logger)
	goleak.VerifyTestMain(m)
}

var shared = stores.Options{Shared: true, Conns: 4, Timeout: time.Minute}

type testBundle struct {
	*testing.T
	store     store.Store
	redis     services.RedisClient
	plain     *asynq.Client
	collector *metrics.QueueMetricsCollector
}

func setup(t *testing.T, db *stores.Database) *testBundle {
	services.RequireRedis(t)
	b := &testBundle{T: t, store: db.Open(waybill.NewRegistry("shop")), redis: services.NewRedisClient(t, services.Redis(t))}
	b.plain = asynq.NewClientFromRedisClient(b.redis.Client)
	inspector, err := waybillasynq.NewInspector(b.store, b.redis)
	must(b, err)
	b.collector = metrics.NewQueueMetricsCollector(inspector)
	return b
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// outbox returns an Outbox that runs until the test ends.
func (b *testBundle) outbox(config asynq.Config) *waybillasynq.Outbox {
	outbox, err := waybillasynq.NewOutbox(b.store, b.redis, config, waybillasynq.OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
	must(b, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := outbox.Run(b.Context()); err != nil {
			b.Error(err)
		}
	})
	b.Cleanup(running.Wait)
	return outbox
}

func (b *testBundle) enqueuePlain(queues ...string) {
	for _, queue := range queues {
		_, err := b.plain.Enqueue(asynq.NewTask("ok", nil), asynq.Queue(queue))
		must(b, err)
	}
}

// scrape serves the collector beside one of the program's own metrics, with promhttp's default options. It checks that
// the page has some lines, and returns it.
func (b *testBundle) scrape(lines ...string) string {
	b.Helper()
	began, registry, answer := time.Now(), prometheus.NewRegistry(), httptest.NewRecorder()
	registry.MustRegister(b.collector, prometheus.NewCounter(prometheus.CounterOpts{Name: "orders_total"}))
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if took := time.Since(began); took > 5*time.Second {
		b.Errorf("the scrape took %s", took)
	}
	for _, line := range append(lines, "orders_total 0") {
		if !strings.Contains(answer.Body.String(), "\n"+line+"\n") {
			b.Errorf("the scrape doesn't have %s:\n%s", line, answer.Body)
		}
	}
	return answer.Body.String()
}

func TestMetricsAreAsynqsAfterAPort(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		traffic := asynqtraffic.New(t, b.redis, b.collector)
		if db.Name == "sqlite" && !bubble.IsShortRun() {
			traffic.Pause = 6 * time.Minute // longer than the lease of a message in the queue
		}
		outbox := b.outbox(traffic.Config)
		traffic.Start(asynq.NewServerFromRedisClient(b.redis.Client, traffic.Config), outbox.Handler(traffic))
		traffic.Play(outbox.EnqueueNow)

		_, err := b.store.Prune(t.Context(), store.PruneRequest{Keep: time.Second})
		must(b, err)
		if n := db.Count("history WHERE outcome = 'succeeded'"); n > 0 {
			t.Fatalf("the prune has left %d successes", n)
		}
		traffic.Scrape()
	}, shared)
}

func TestRecordedAndPlainTasksCountTogether(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shared))
		traffic := asynqtraffic.New(t, b.redis, b.collector)
		outbox := b.outbox(traffic.Config)
		traffic.Start(outbox.NewServerFromRedisClient(b.redis.Client, traffic.Config), outbox.Handler(traffic))
		traffic.Play(outbox.EnqueueNow, b.plain.EnqueueContext)
	})
}

// Like an error that IsFailure excuses, a snooze is neither a success nor a failure.
func TestSnoozesAreNotProcessed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, stores.SQLite(t, shared))
		config := asynq.Config{LogLevel: asynq.FatalLevel}
		outbox, server := b.outbox(config), asynq.NewServerFromRedisClient(b.redis.Client, config)
		var runs atomic.Int64
		must(b, server.Start(outbox.Handler(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
			if runs.Add(1) <= 3 {
				return waybill.Snooze(time.Second)
			}
			return nil
		}))))
		defer server.Shutdown()
		for range 2 {
			_, err := outbox.EnqueueNow(t.Context(), asynq.NewTask("poll", nil))
			must(b, err)
			time.Sleep(30 * time.Second)
			b.scrape(`asynq_tasks_processed_total{queue="default"} 1`, `asynq_tasks_failed_total{queue="default"} 0`)

			must(b, b.redis.Del(t.Context(), "asynq:{default}:processed").Err()) // as a team does to reset its statistics
			b.scrape(`asynq_tasks_processed_total{queue="default"} 0`)
			runs.Store(0)
		}
	})
}

func TestAnOutageIsNoEmptyQueue(t *testing.T) {
	t.Parallel()
	for name, outage := range map[string]func(*fault.Proxy){"refused": (*fault.Proxy).Cut, "silent": (*fault.Proxy).Hold} {
		bubble.Run(t, name, func(t *testing.T) {
			db := stores.Postgres(t, shared)
			address, err := url.Parse(db.URL())
			must(t, err)
			proxy := fault.NewProxy(t, address.Host)
			address.Host = proxy.Addr()
			db.Connect(services.PoolConfig(t, address.String()))
			b := setup(t, db)
			b.enqueuePlain("default")
			b.scrape("waybill_asynq_up 1", `asynq_queue_size{queue="default"} 1`)

			outage(proxy)
			for range 3 {
				if page := b.scrape("waybill_asynq_up 0"); strings.Contains(page, "\nasynq_") {
					t.Errorf("the scrape has values that it couldn't read:\n%s", page)
				}
			}
			if n := db.Pool.Stat().AcquiredConns() + db.Pool.Stat().ConstructingConns(); n > 1 {
				t.Errorf("the scrapes hold %d connections", n)
			}
			if len(logged.Lines("listing Asynq's queues failed", "error=")) == 0 {
				t.Error("the error wasn't logged")
			}

			proxy.Restore()
			time.Sleep(time.Second)
			b.scrape("waybill_asynq_up 1", `asynq_queue_size{queue="default"} 1`)
		})
	}
}

// silentQueue delays the commands for the queue "a-silent" until the test ends.
type silentQueue struct{ end <-chan struct{} }

func (silentQueue) DialHook(next redis.DialHook) redis.DialHook { return next }

func (silentQueue) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (s silentQueue) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if strings.Contains(command.String(), "{a-silent}") {
			<-s.end
			return context.Canceled
		}
		return next(ctx, command)
	}
}

func TestOneQueueDoesNotHideTheOthers(t *testing.T) {
	t.Parallel()
	for name, queue := range map[string]string{"broken": "a-broken", "silent": "a-silent", "not UTF-8": "a-\xff"} {
		bubble.Run(t, name, func(t *testing.T) {
			b := setup(t, stores.SQLite(t, shared))
			b.enqueuePlain("b", "c")
			must(b, b.redis.SAdd(t.Context(), "asynq:queues", queue).Err())
			must(b, b.redis.Set(t.Context(), "asynq:{a-broken}:retry", "not a sorted set", 0).Err())
			b.redis.AddHook(silentQueue{t.Context().Done()})
			page := b.scrape("waybill_asynq_up 0", `asynq_queue_size{queue="b"} 1`, `asynq_queue_size{queue="c"} 1`)
			if strings.Contains(page, `queue="a-`) {
				t.Errorf("the scrape has values that it couldn't read:\n%s", page)
			}
		})
	}
}
