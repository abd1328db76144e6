//go:build system || soak

package cli

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestFindMessagesByTheIDsThatConsumersSee(t *testing.T) {
	withProducer(t, func(p *producer) {
		t, url := p.t, services.RabbitMQ(p.t)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		connection, err := amqp091.Dial(url)
		check(err)
		defer connection.Close()
		channel, err := connection.Channel()
		check(err)
		queue, err := channel.QueueDeclare("", false, true, true, false, nil)
		check(err)
		outbox, err := amqp.NewOutbox(p.db.Open(waybill.NewRegistry("shop")), url, amqp.OutboxOptions{Logger: slog.New(slog.DiscardHandler)})
		check(err)
		const odd = `a"<ü>\%_`
		ids := []string{"order-77", "order-77", "Order-77", "order-777", odd, "1", "", ""}
		for _, id := range ids {
			message := amqp091.Publishing{MessageId: id, Type: "Paid", Headers: amqp091.Table{"message_id": "order-77"}}
			check(outbox.PublishNow(t.Context(), "", queue.Name, true, false, message))
		}
		p.order("paid", 1, "--header", "message_id=order-77")

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = outbox.Run(ctx) })
		for i := range ids {
			poll.Until(t, "the next message arrives", func() bool {
				message, arrived, err := channel.Get(queue.Name, true)
				check(err)
				ids[i] = message.MessageId
				return arrived
			})
		}

		for id, events := range map[string][]int64{"order-77": {2, 1}, odd: {5}, ids[6]: {7}} {
			p.finds(events, id)
			p.finds(events, "--message-id", id, "--since", "1h")
		}
		p.finds([]int64{6}, "--message-id", "1")
		p.fails(1, []string{`the dedupe key "k" and the message id "1"`}, "list", "--message-id", "1", "--dedupe-key", "k")
		p.outputHas("list --message-id "+ids[7], queue.Name+" Paid "+ids[7])
		p.outputHas("show delivery 1", `message order-77 of type "Paid" to exchange "" with key "`+queue.Name)
	})
}
