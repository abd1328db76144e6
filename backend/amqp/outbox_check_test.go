package amqp_test

import (
	"slices"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

// Publish accepts a message exactly if the server accepts it from a plain channel.
func TestOutboxRefusesLikeRabbitMQ(t *testing.T) {
	t.Parallel()
	b := setup(t, amqp.Options{}, "")
	outbox, err := amqp.NewOutbox(memstore.New(waybill.NewRegistry()), b.url)
	if err != nil {
		t.Fatal(err)
	}
	compare := func(name, exchange string, msg amqp091.Publishing) {
		channel := b.connect(t)
		wantNoError(t, channel.Confirm(false))
		confirm, err := channel.PublishWithDeferredConfirm(exchange, "a", false, false, msg)
		accepted := err == nil && confirm.Wait()
		if err := outbox.PublishNow(t.Context(), exchange, "a", false, false, msg); (err == nil) != accepted {
			t.Errorf("%s: RabbitMQ accepts it: %t, and Publish returns %v", name, accepted, err)
		}
	}
	for _, expiration := range []string{"0", "-0", "+5", "-1", " 5", "1.5", "1_0", "4294967296", "315360000000", "315360000001"} {
		compare("expiration "+expiration, "", amqp091.Publishing{Expiration: expiration})
	}
	for name, msg := range map[string]amqp091.Publishing{
		"direct reply-to":     {ReplyTo: "amq.rabbitmq.reply-to"},
		"forwarded reply-to":  {ReplyTo: "amq.rabbitmq.reply-to.abc"},
		"BCC without a value": {Headers: amqp091.Table{"BCC": nil}},
		"CC with a number":    {Headers: amqp091.Table{"CC": []any{"b", 1}}},
		"long header":         {Headers: amqp091.Table{"n": strings.Repeat("x", 120_000)}},
		"many short values":   {Headers: amqp091.Table{"n": slices.Repeat([]any{""}, 30_000)}},
		"large body":          {Body: make([]byte, size(1, 17)<<20)},
	} {
		compare(name, "", msg)
	}
	compare("internal exchange", "amq.rabbitmq.trace", amqp091.Publishing{})
}

func TestOutboxMaxMessageSize(t *testing.T) {
	t.Parallel()
	st, url := memstore.New(waybill.NewRegistry()), setup(t, amqp.Options{}, "").url
	_, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{MaxMessageSize: -1})
	wantError(t, err, "MaxMessageSize is -1")
	outbox, err := amqp.NewOutbox(st, url, amqp.OutboxOptions{MaxMessageSize: 3})
	wantNoError(t, err)
	wantNoError(t, outbox.PublishNow(t.Context(), "", "a", false, false, amqp091.Publishing{Body: []byte("abc")}))
	wantError(t, outbox.PublishNow(t.Context(), "", "a", false, false, amqp091.Publishing{Body: []byte("abcd")}), "4 bytes", "MaxMessageSize")
}
