//go:build system || soak

package manual_test

import (
	"context"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

func publishAt(ctx context.Context, st *postgres.Store, outbox *waybillamqp.Outbox, msg amqp091.Publishing, at time.Time) error {
	event, err := outbox.Event("orders", "order.reminder", true, msg) // true makes it mandatory
	if err != nil {
		return err
	}
	event.DueAt = at
	_, err = st.Fire(ctx, waybill.TxFrom(ctx), event)
	return err
}

// The message for tomorrow is fired first. It must neither arrive nor hold up the one behind it.
func TestExampleOfADelayedMessage(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	checkExample(t, "rabbitmq_system_test.go", "rabbitmq-outbox.md", "## Publish a message later")
	url, pool := services.RabbitMQ(t), services.Pool(t, services.Migrated(t))
	reminders := consumeReminders(t, url)
	st, err := postgres.Open(t.Context(), pool, waybill.NewRegistry("shop"))
	noError(t, err)
	outbox, err := waybillamqp.NewOutbox(st, url, waybillamqp.OutboxOptions{Logger: silent})
	noError(t, err)
	publish := func(id string, at time.Time) {
		noError(t, postgres.NewDB(pool).InTx(t.Context(), func(ctx context.Context) error {
			return publishAt(ctx, st, outbox, amqp091.Publishing{MessageId: id}, at)
		}))
	}
	soon := time.Now().Add(2 * time.Second)
	publish("tomorrow", soon.Add(24*time.Hour))
	publish("soon", soon)

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	stopped := make(chan error)
	go func() { stopped <- outbox.Run(ctx) }()
	select {
	case got := <-reminders:
		if early := time.Until(soon); got.MessageId != "soon" || early > 0 {
			t.Errorf("got the message %q, %s before the first was due", got.MessageId, early)
		}
	case <-ctx.Done():
		t.Error("no message has arrived")
	}
	stop()
	noError(t, <-stopped)
}

func consumeReminders(t *testing.T, url string) <-chan amqp091.Delivery {
	connection, err := amqp091.Dial(url)
	noError(t, err)
	t.Cleanup(func() { connection.Close() })
	channel, err := connection.Channel()
	noError(t, err)
	noError(t, channel.ExchangeDeclare("orders", "topic", true, false, false, false, nil))
	_, err = channel.QueueDeclare("reminders", true, false, false, false, nil)
	noError(t, err)
	noError(t, channel.QueueBind("reminders", "order.reminder", "orders", false, nil))
	reminders, err := channel.Consume("reminders", "", true, false, false, false, nil)
	noError(t, err)
	return reminders
}
