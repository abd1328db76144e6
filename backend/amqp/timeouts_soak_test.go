//go:build soak

package amqp_test

import (
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
)

// These tests wait for real timeouts, heartbeats or statistics of RabbitMQ.

// The process that publishes loses its way to RabbitMQ. Another one takes its turn.
func TestOutboxWithoutRabbitMQInOneProcess(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(s *shop) {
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
		awaitQueue(t, direct, 0, slots)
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
		awaitQueue(t, direct, 0, slots)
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
