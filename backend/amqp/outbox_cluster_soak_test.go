//go:build soak

package amqp_test

import (
	"fmt"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Two quorum queues lose their majority: one its leader, and one its follower. The outbox has used
// only the second one before. The first has one key, and the second another key for each message.
func TestOutboxBesideQueuesWithoutMajority(t *testing.T) {
	t.Parallel()
	node := services.OwnRabbitMQ(t)
	other := node.AddNode()
	s := newShop(t, node.URL, stores.Postgres(t, shared))
	s.store.Info().Registry.Receiver("waybill.rabbitmq").Backoff = waybill.Backoff{Base: 2 * time.Second, Max: 8 * time.Second}
	wantNoError(t, s.channel.ExchangeDeclare("stock", "topic", true, false, false, false, nil))
	queues := map[string]string{"leader": other.URL, "follower": node.URL}
	for name, url := range queues {
		channel := (&testBundle{url: url}).connect(t)
		_, err := channel.QueueDeclare(name, true, false, false, false, amqp091.Table{"x-queue-type": "quorum"})
		wantNoError(t, err)
		wantNoError(t, channel.QueueBind(name, name+".#", "stock", false, nil))
	}
	wantNoError(t, s.channel.ExchangeBind(exchange, "healthy", "stock", false, nil))
	s.run(s.Outbox)
	s.placeMany(1, func(int) (string, string) { return "stock", "follower.1" })
	s.settled()
	other.Stop() // RabbitMQ 3.10 can lose a new queue at a kill

	const each, rounds = 300, 3
	for round := range rounds {
		s.placeMany(3*each, func(i int) (string, string) {
			return "stock", []string{"healthy", fmt.Sprint("follower.", i), "leader"}[i%3]
		})
		begun := time.Now()
		bodies, total := s.drain()
		t.Logf("round %d: %d messages arrived %d times in %s", round, len(bodies), total, time.Since(begun))
		if len(bodies) != each || total > 2*each || (round > 0 && total > each) {
			t.Errorf("round %d: want %d messages, and copies only of the first batch", round, each)
		}
		failures := len(s.log.Lines("did not confirm"))
		poll.Until(t, "another attempt fails", func() bool { return len(s.log.Lines("did not confirm")) > failures })
	}

	other.Start()
	if failed := s.settled(); len(failed) > 0 {
		t.Errorf("%d messages failed: %+v", len(failed), failed[0])
	}
	_, late := s.drain()
	t.Logf("%d copies arrived after the restart", late)
	for name := range queues {
		var err error
		s.consumed, err = s.channel.Consume(name, "", true, false, false, false, nil)
		wantNoError(t, err)
		for ids := map[string]bool{}; len(ids) < each*rounds; {
			if d := s.receive(); string(d.Body) != "0" {
				ids[d.MessageId] = true
			}
		}
	}
}
