package amqp_test

import (
	"strconv"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// publishForeign publishes messages of the team to the lane's queue.
func (b *testBundle) publishForeign(t *testing.T, n int) {
	t.Helper()
	channel := b.connect(t)
	if err := channel.QueueBind(queue, "order.placed", "amq.direct", false, nil); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		message := amqp091.Publishing{Type: "order", Headers: amqp091.Table{"tenant": "acme"}, Body: []byte(strconv.Itoa(i))}
		if err := channel.Publish("amq.direct", "order.placed", true, false, message); err != nil {
			t.Fatal(err)
		}
	}
}

// peekForeign returns the team's messages, and leaves all messages in the queue.
func (b *testBundle) peekForeign(t *testing.T) (found []amqp091.Delivery) {
	t.Helper()
	channel := b.connect(t)
	defer channel.Close()
	for {
		d, ok, err := channel.Get(queue, false)
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return found
		}
		if d.Type == "order" && d.Headers["tenant"] == "acme" {
			found = append(found, d)
		}
	}
}

// Foreign messages return to the queue slowly, and more often than its delivery limit allows.
func TestForeignMessagesSurviveRounds(t *testing.T) {
	t.Parallel()
	onBothTypes(t, func(t *testing.T, opts amqp.Options) {
		const n, rounds = 3, 4
		b := setup(t, opts, "")
		direct := b.connect(t)
		if !opts.Classic {
			if _, err := direct.QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 2}); err != nil {
				t.Fatal(err)
			}
		}
		b.enqueue(t, messages(1, 1))
		b.publishForeign(t, n)
		begun := time.Now()
		stop := b.consume(t, 2, new(receiver).handle)
		poll.Until(t, "the messages come again and again", func() bool { return len(b.log.Lines("foreign messages")) >= n*rounds })
		if took := time.Since(begun); took < (rounds-1)*time.Second {
			t.Errorf("%d rounds took %s, want a second between them", rounds, took)
		}
		stop()
		awaitQueue(t, direct, n, 0)
		bodies := map[string]bool{}
		for _, d := range b.peekForeign(t) {
			bodies[string(d.Body)] = true
			if d.RoutingKey != "order.placed" && (opts.Classic || d.Headers["waybill-routing-key"] != "order.placed") {
				t.Errorf("message %s has the routing key %s and the headers %v", d.Body, d.RoutingKey, d.Headers)
			}
		}
		if len(bodies) != n {
			t.Errorf("the queue has the bodies %v, want %d", bodies, n)
		}
	})
}
