//go:build system || soak

package asynq_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// redisGroups start servers, and return Asynq's options for them.
var redisGroups = map[string]func(*testing.T) hibiken.RedisConnOpt{
	"Cluster": func(t *testing.T) hibiken.RedisConnOpt {
		g := services.OwnRedisCluster(t)
		return hibiken.RedisClusterClientOpt{
			Addrs: services.Addrs(g.Nodes), Password: g.Password, TLSConfig: g.TLS.Client,
			DialTimeout: time.Minute, ReadTimeout: time.Minute,
		}
	},
	"Sentinel": func(t *testing.T) hibiken.RedisConnOpt {
		g := services.OwnSentinel(t)
		return hibiken.RedisFailoverClientOpt{
			MasterName: services.Master, SentinelAddrs: services.Addrs(g.Sentinels), SentinelPassword: g.Password,
			Password: g.Password, TLSConfig: g.TLS.Client, DialTimeout: time.Minute, ReadTimeout: time.Minute,
		}
	},
}

func clientFor(t *testing.T, options hibiken.RedisConnOpt) redis.UniversalClient {
	client := options.MakeRedisClient().(redis.UniversalClient)
	t.Cleanup(func() { client.Close() })
	return client
}

// The servers don't poll during the test. In a cluster, each of the three queues is on another node.
func TestTwentyServersWakeOnRedisGroups(t *testing.T) {
	t.Parallel()
	for name, start := range redisGroups {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, options := setupOutbox(t), start(t)
			client := clientFor(t, options)
			config := hibiken.Config{
				Queues: map[string]int{"a": 3, "b": 2, "c": 1}, Concurrency: 2, TaskCheckInterval: time.Hour, LogLevel: hibiken.FatalLevel,
			}
			var err error
			b.outbox, err = asynq.NewOutbox(b.store, options, config, silent)
			b.must(err)
			b.run(b.outbox)
			var runs, want diary
			handler := b.outbox.Handler(hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
				runs.add("%s", task.Type())
				return nil
			}))
			var servers []*hibiken.Server
			for i := range 20 {
				servers = append(servers, b.outbox.NewServer(options, config))
				b.must(servers[i].Start(handler))
			}
			defer wakeToShutDown(client, "a", servers)
			for round := range 5 {
				for queue := range config.Queues {
					for i := range 4 {
						plain := hibiken.NewTask(fmt.Sprint("plain ", queue, round, i), nil, hibiken.Queue(queue))
						_, err := hibiken.NewClientFromRedisClient(client).Enqueue(plain)
						b.must(err)
						want.add("%s", plain.Type())
						want.add("%s", b.enqueue(hibiken.NewTask(fmt.Sprint(queue, round, i), nil), hibiken.Queue(queue)).Type)
					}
				}
				poll.Until(t, "each task runs once", func() bool { return slices.Equal(want.read(), runs.read()) })
			}
		})
	}
}

// wakeToShutDown is needed because Asynq's Shutdown waits for the end of the server's sleep.
func wakeToShutDown(client redis.UniversalClient, queue string, servers []*hibiken.Server) {
	ctx, stop := context.WithCancel(context.Background())
	var waking sync.WaitGroup
	waking.Go(func() {
		for clock.Sleep(ctx, 100*time.Millisecond) {
			client.Publish(ctx, layout.EnqueuedChannel, queue)
		}
	})
	eachServer(servers, (*hibiken.Server).Shutdown)
	stop()
	waking.Wait()
}
