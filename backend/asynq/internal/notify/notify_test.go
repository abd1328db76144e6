package notify

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestOnlyADeadSubscriptionIsReplaced(t *testing.T) {
	t.Parallel()
	outage := func(begin func(*fault.Proxy), length time.Duration) func(*fault.Proxy) {
		return func(p *fault.Proxy) {
			begin(p)
			time.Sleep(length)
			p.Restore()
		}
	}
	for name, c := range map[string]struct {
		protocol int
		rule     string // of the user's ACL
		trouble  func(*fault.Proxy)
		replaced int64
	}{
		"idle":                {},
		"RESP 2":              {protocol: 2},
		"a user without PING": {rule: "-ping"},
		"slow answers":        {trouble: outage(func(p *fault.Proxy) { p.Delay(time.Second) }, 10*time.Second)},
		"a stall":             {trouble: outage((*fault.Proxy).Hold, 4*time.Second)},
		"a restart":           {trouble: outage((*fault.Proxy).Cut, time.Second), replaced: 1},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			services.RequireRedis(t)
			admin := services.NewRedisClient(t, services.Redis(t))
			if c.rule != "" {
				if err := admin.Do(t.Context(), "ACL", "SETUSER", "default", c.rule).Err(); err != nil {
					t.Fatal(err)
				}
			}
			options := services.RedisOptions(t, services.Redis(t))
			proxy := fault.NewProxy(t, options.Addr)
			options.Addr, options.Protocol, options.DialerRetries = proxy.Addr(), c.protocol, 1
			client := redis.NewClient(options)
			defer client.Close()

			var ended, notifications atomic.Int64
			listener := Listener{
				Subscribed: func(active bool) {
					if !active {
						ended.Add(1)
					}
				},
				Enqueued: func(string) { notifications.Add(1) },
				Failed:   func(error) {},
			}
			var listening sync.WaitGroup
			defer listening.Wait()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			listening.Go(func() { listener.Listen(ctx, client) })
			time.Sleep(10 * time.Second)
			if c.trouble != nil {
				c.trouble(proxy)
			}
			time.Sleep(time.Second)
			admin.Publish(ctx, layout.EnqueuedChannel, "mail")
			time.Sleep(10 * time.Second)
			if ended.Load() != c.replaced || notifications.Load() != 1 {
				t.Errorf("%d subscriptions have ended, want %d, and %d of 1 notifications arrived", ended.Load(), c.replaced, notifications.Load())
			}
		})
	}
}
