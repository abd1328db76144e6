package asynq_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Each queue has its own server, which the program creates after Run and HandlerFor.
func TestNewServerDoesNotWaitForItsPoll(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		services.RequireRedis(t)
		b := setupWithoutStore(t, services.Redis(t))
		b.config.Queues["users"] = 1
		b.must(b.openWith(db.Open(waybill.NewRegistry("shop")), map[string]waybill.Flow{"users": {Ordered: true}}))
		b.run(b.outbox)
		var runs diary
		b.mux.HandleFunc("a", func(_ context.Context, task *hibiken.Task) error {
			runs.add("%s", task.Payload())
			return nil
		})
		for queue := range b.config.Queues {
			config := hibiken.Config{Queues: map[string]int{queue: 1}, Concurrency: 4, LogLevel: hibiken.FatalLevel}
			handler, err := b.outbox.HandlerFor(config, b.mux)
			b.must(err)
			time.Sleep(100 * time.Millisecond)
			server := b.outbox.NewServer(connection{connect(t, b.redisURL)}, config)
			b.must(server.Start(handler))
			defer server.Shutdown()
		}
		var want []string
		wantWithin := func(limit time.Duration, tasks int, opts ...hibiken.Option) {
			began := time.Now()
			for range tasks {
				want = append(want, fmt.Sprint(len(want)))
				b.enqueue(hibiken.NewTask("a", []byte(want[len(want)-1])), opts...)
			}
			poll.Until(t, "the tasks run", func() bool { return len(runs.inOrder()) == len(want) })
			if took := time.Since(began); took > limit {
				t.Errorf("%d tasks took %s, want at most %s", tasks, took, limit)
			}
		}
		for range 3 {
			wantWithin(150*time.Millisecond, 1)
		}
		wantWithin(400*time.Millisecond, 20, hibiken.Queue("users"), asynq.Key("ann"))
		if diff := cmp.Diff(want, runs.inOrder()); diff != "" {
			t.Errorf("runs (-want +got):\n%s", diff)
		}
	})
}

func TestOnlyNewServerIsNotified(t *testing.T) {
	t.Parallel()
	polling := func(_ *asynq.Outbox, redis hibiken.RedisConnOpt, config hibiken.Config) *hibiken.Server {
		return hibiken.NewServer(redis, config)
	}
	flows := &asynq.Flows{"users": {Ordered: true}, "calls": {Ordered: true}}
	for name, c := range map[string]struct {
		newServer func(*asynq.Outbox, hibiken.RedisConnOpt, hibiken.Config) *hibiken.Server
		flows     *asynq.Flows
		fallbacks int
		notified  bool
	}{
		"Asynq's server":   {newServer: polling, flows: flows},
		"NewServer":        {newServer: (*asynq.Outbox).NewServer, flows: flows, notified: true},
		"an unknown Asynq": {newServer: (*asynq.Outbox).NewServerOfUnknownAsynq, flows: flows, fallbacks: 1},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			services.RequireRedis(t)
			b := setupOutbox(t)
			config := hibiken.Config{Queues: map[string]int{"users": 1, "calls": 1}, LogLevel: hibiken.FatalLevel}
			logger, log := logtest.New()
			var err error
			b.outbox, err = asynq.NewOutbox(b.store, connection{b.redis}, config, asynq.OutboxOptions{Logger: logger, Flows: c.flows})
			b.must(err)
			b.run(b.outbox)
			b.mux.HandleFunc("a", func(context.Context, *hibiken.Task) error { return nil })
			server := c.newServer(b.outbox, connection{connect(t, b.redisURL)}, config)
			b.must(server.Start(b.outbox.Handler(b.mux)))
			defer server.Shutdown()
			b.enqueue(hibiken.NewTask("a", nil), hibiken.Queue("users"))
			b.await(1)
			time.Sleep(3 * time.Second)
			log.Want(t, c.fallbacks, "only polls")
			if got := strings.Contains(b.redis.Info(t.Context(), "commandstats").Val(), "cmdstat_publish"); got != c.notified {
				t.Errorf("the relay has notified: %t", got)
			}
		})
	}
}

// movable is a client whose subscriptions go through a proxy, as if that were the primary.
type movable struct {
	*redis.Client
	subscriber *redis.Client
}

func (m movable) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	return m.subscriber.Subscribe(ctx, channels...)
}

// withFreeze returns a client, and a function that makes its subscriptions go silent although new ones work. That happens
// when Sentinel replaces a frozen primary, because go-redis only closes the connections in its pool.
func withFreeze(t *testing.T, redisURL string) (client redis.UniversalClient, freeze func()) {
	proxy, through := proxied(t, redisURL)
	options := services.RedisOptions(t, redisURL)
	var address atomic.Value
	address.Store(services.RedisOptions(t, through).Addr)
	dial := options.Dialer
	options.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, address.Load().(string))
	}
	subscriber := redis.NewClient(options)
	t.Cleanup(func() { subscriber.Close() })
	return movable{connect(t, redisURL), subscriber}, func() {
		proxy.Hold()
		address.Store(options.Addr)
	}
}

func TestSilentSubscriptionIsReplaced(t *testing.T) {
	t.Parallel()
	// Each function starts something that doesn't poll during the test, and returns how to send it work.
	for name, start := range map[string]func(t *testing.T, client redis.UniversalClient, runs *atomic.Int64) (send func()){
		"Backend": func(t *testing.T, client redis.UniversalClient, runs *atomic.Int64) func() {
			b := open(t, client, asynq.Options{CheckInterval: time.Hour})
			backendtest.Consume(t, b, "mail", 2, func(context.Context, waybill.Message) error { runs.Add(1); return nil })
			return func() { enqueue(t, b, "mail", messages(int(runs.Load())+1, 1)) }
		},
		"Outbox": func(t *testing.T, client redis.UniversalClient, runs *atomic.Int64) func() {
			b := setupOutbox(t)
			b.config.TaskCheckInterval, b.config.DelayedTaskCheckInterval = 30*time.Second, 0
			b.open()
			b.run(b.outbox)
			server := b.outbox.NewServerFromRedisClient(client, b.config)
			b.must(server.Start(b.outbox.Handler(hibiken.HandlerFunc(func(context.Context, *hibiken.Task) error { runs.Add(1); return nil }))))
			t.Cleanup(server.Shutdown)
			return func() { b.enqueue(hibiken.NewTask("a", nil)) }
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			services.RequireRedis(t)
			client, freeze := withFreeze(t, services.Redis(t))
			var runs atomic.Int64
			send := start(t, client, &runs)
			time.Sleep(time.Second)
			freeze()
			for i, wait := range []time.Duration{7 * time.Second, 200 * time.Millisecond} {
				send()
				if time.Sleep(wait); runs.Load() != int64(i+1) {
					t.Fatalf("task %d hasn't run after %s", i+1, wait)
				}
			}
		})
	}
}
