//go:build soak

package amqp_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/services"
)

func init() { soak = true }

// For a minute, the network of the sender and of the worker breaks, hangs and recovers
// under load. Every delivery must arrive, and the slots limit the handlers.
func TestSoakNetwork(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		const slots = 16
		sender := setup(t, opts, "heartbeat=1")
		worker := newBundle(t, sender.url, opts, "heartbeat=1")
		worker.SetAckAfter(20 * time.Millisecond)
		var r receiver
		stop := worker.consume(t, slots, func(ctx context.Context, message waybill.Message) error {
			time.Sleep(rand.N(40 * time.Millisecond))
			return r.handle(ctx, message)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var faults sync.WaitGroup
		for _, proxy := range []interface {
			Cut()
			Hold()
			HoldToClient()
			HoldToServer()
			Restore()
		}{sender.proxy, worker.proxy} {
			faults.Go(func() {
				for ctx.Err() == nil {
					for _, fault := range []func(){proxy.Cut, proxy.Hold, proxy.HoldToClient, proxy.HoldToServer} {
						time.Sleep(rand.N(3 * time.Second))
						fault()
						time.Sleep(rand.N(2 * time.Second))
						proxy.Restore()
					}
				}
			})
		}
		total := 0
		retried := time.Now()
		for ctx.Err() == nil {
			batch := r.missing(messages(1, total))
			switch {
			case len(batch) < 500:
				batch = messages(total+1, 50)
				total += 50
			case time.Since(retried) > 2*time.Second:
				retried = time.Now()
			default:
				batch = nil
			}
			enqueueCtx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = sender.Enqueue(enqueueCtx, queue, batch)
			cancel()
			time.Sleep(50 * time.Millisecond)
		}
		faults.Wait()
		r.awaitAndRetry(t, sender, messages(1, total))
		r.wantMost(t, slots)
		stop()
		t.Logf("%d messages", total)
	})
}

// A quorum queue survives a stop of its server. It survives a kill only after some seconds,
// because RabbitMQ 3.10 stores new queues late.
func TestSoakQuorumQueueRestarts(t *testing.T) {
	t.Parallel()
	node := services.OwnRabbitMQ(t)
	killed(t, node, node.Stop, amqp.Options{})
	killed(t, node, func() {
		time.Sleep(10 * time.Second)
		node.Kill()
	}, amqp.Options{})
}
