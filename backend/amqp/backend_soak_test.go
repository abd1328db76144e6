//go:build soak

package amqp_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
)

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

func TestCheckDuringAlarm(t *testing.T) {
	t.Parallel()
	node := services.OwnRabbitMQ(t)
	b, relay := open(t, node.URL, amqp.Options{}), ready.As(t.Context(), ready.Relay)
	node.Eval(`rabbit_disk_monitor:set_disk_free_limit("90000GB")`)
	poll.Until(t, "the alarm begins", func() bool { return ready.IsBusy(b.Check(relay, queue)) })
	for range 20 {
		wantError(t, b.Check(relay, queue), "accepts no messages", "disk")
	}
	if err := b.Check(ready.As(t.Context(), ready.Worker), queue); err != nil {
		t.Errorf("a worker: %v", err)
	}
	isZero := func(expression string) bool { return strings.TrimSpace(node.Eval(expression)) == "0" }
	poll.Until(t, "no blocked connection is left", func() bool { return isZero(`length(rabbit_networking:local_connections())`) })
	node.Eval(`rabbit_disk_monitor:set_disk_free_limit("50MB")`)
	poll.Until(t, "the alarm ends", func() bool { return b.Check(relay, queue) == nil })
	if !isZero(`lists:sum([maps:get(messages_unroutable_dropped_total, C, 0) || C <- maps:values(rabbit_global_counters:overview())])`) {
		t.Error("RabbitMQ counted a dropped message")
	}
}

// These tests wait for real timeouts, heartbeats or statistics of RabbitMQ.

// The process that publishes loses its connection to RabbitMQ. Another one takes over.
func TestOutboxWithoutRabbitMQInOneProcess(t *testing.T) {
	t.Parallel()
	onEachStore(t, func(s *shop) {
		s.run(s.Outbox)
		s.place("a", "1")
		s.want("1")
		s.settled()
		s.proxy.Cut()
		other, err := amqp.NewOutbox(s.open(), s.url)
		if err != nil {
			s.Fatal(err)
		}
		s.run(other)
		s.place("a", "2", "3")
		s.want("2", "3")
		poll.Until(s, "the status is good again", func() bool {
			report, err := ops.Status(s.Context(), s.store, nil)
			if err != nil {
				s.Fatal(err)
			}
			return report.OK
		})
	})
}

func TestEnqueueConnectionClosedByBroker(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	b.enqueue(t, messages(1, 1))
	poll.Until(t, "the connection is closed", func() bool { return services.BrokerOf(t, b.url).CloseConnections(" publish") == 1 })
	b.enqueueAgain(t, messages(2, 100))
	var r receiver
	b.consume(t, 2, r.handle)
	r.await(t, messages(1, 101))
}

func TestConsumeConnectionClosedByBroker(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	var r receiver
	b.consume(t, 4, r.handle)
	b.enqueue(t, messages(1, 50))
	poll.Until(t, "the connection is closed", func() bool { return services.BrokerOf(t, b.url).CloseConnections(" consume") == 1 })
	b.enqueue(t, messages(51, 50))
	r.await(t, messages(1, 100))
}

// If a queue is deleted and declared again at once, RabbitMQ can lose the subscriptions.
func TestConsumeQueueReplaced(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		const slots = 8
		b := setup(t, opts, "")
		b.enqueue(t, messages(1, 1))
		var r receiver
		b.consume(t, slots, r.handle)
		direct := b.connect(t)
		awaitQueue(t, direct, 0, 1)
		if _, err := direct.QueueDelete(queue, false, false, false); err != nil {
			t.Fatal(err)
		}
		arguments := amqp091.Table{"x-queue-type": "quorum"}
		if opts.Classic {
			arguments["x-queue-type"] = "classic"
		}
		if _, err := direct.QueueDeclare(queue, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
		r.awaitAndRetry(t, b, messages(10, 20))
		awaitQueue(t, direct, 0, 1)
	})
}

// A worker must stop even if RabbitMQ does not answer its subscriptions.
func TestConsumeStopsWhileSubscribing(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{Classic: true}, "")
	stop := b.consume(t, 1000, new(receiver).handle)
	direct := b.connect(t)
	poll.Until(t, "the first slots are subscribed", func() bool {
		state, err := direct.QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-queue-type": "classic"})
		return err == nil && state.Consumers > 0
	})
	b.proxy.Hold()
	begun := time.Now()
	stop()
	if took := time.Since(begun); took > 30*time.Second {
		t.Errorf("the stop took %s, want at most 30s", took)
	}
}
