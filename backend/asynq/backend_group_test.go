package asynq_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestMessagesArriveWithoutPolls(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := services.OwnRedis(t)
		admin := connect(t, server.URL)
		limited := allow(t, server, "limited", "resetkeys", "resetchannels", "~asynq:*", "&asynq:*", "-@dangerous")
		for _, url := range []string{limited, "redis://" + startMiniredis(t).Addr()} {
			relay, worker := open(t, connect(t, url)), open(t, connect(t, url), asynq.Options{CheckInterval: time.Hour})
			var arrived arrivals
			backendtest.Consume(t, worker, "mail", 2, arrived.handle)
			for i := 1; i <= 10; i++ {
				if i == 5 && url == limited {
					admin.ClientKillByFilter(t.Context(), "TYPE", "pubsub")
				}
				enqueue(t, relay, "mail", messages(i, 1))
				arrived.await(t, i)
				poll.Until(t, "the worker is idle", func() bool { return counts(depthOf(t, relay, "mail")) == "0 0" })
			}
		}
	})
}

func TestIdleLanesShareOnePoll(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lanes   int
		cluster bool
	}{"1 lane": {1, false}, "50 lanes": {50, false}, "50 lanes in a cluster": {50, true}} {
		bubble.Run(t, name, func(t *testing.T) {
			server := startMiniredis(t)
			var client redis.UniversalClient = connect(t, "redis://"+server.Addr())
			if c.cluster {
				dial := services.RedisOptions(t, "redis://"+server.Addr()).Dialer
				client = redis.NewClusterClient(&redis.ClusterOptions{Dialer: dial, PoolSize: 1000, Addrs: []string{server.Addr()}})
				t.Cleanup(func() { client.Close() })
			}
			b := open(t, client)
			var arrived arrivals
			for i := range c.lanes {
				backendtest.Consume(t, b, strconv.Itoa(i), 10, arrived.handle)
			}
			poll.Until(t, "the worker has started", func() bool { return strings.Contains(server.Dump(), "asynq:servers") })
			time.Sleep(time.Second)
			before := server.CommandCount()
			time.Sleep(20 * checkInterval)
			if n := server.CommandCount() - before; n == 0 || n > 40 {
				t.Errorf("20 intervals cost %d commands, want at most two each", n)
			}
			if n := server.CurrentConnectionCount(); n > 6 {
				t.Errorf("%d connections", n)
			}
			// An older relay sends no notification.
			for i := range c.lanes {
				body := `{"delivery_id":` + strconv.Itoa(i+1) + `,"claimed_by":"a","claimed_at":"2026-11-30T09:00:00.000001Z"}`
				if _, err := hibiken.NewClientFromRedisClient(client).Enqueue(hibiken.NewTask("waybill:deliver", []byte(body)), hibiken.Queue(strconv.Itoa(i))); err != nil {
					t.Fatal(err)
				}
			}
			arrived.await(t, c.lanes)
		})
	}
}
