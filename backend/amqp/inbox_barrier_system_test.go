//go:build system || soak

package amqp_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

const logStopped = "it has stopped reading"

func anonymous(messages []amqp091.Publishing) []amqp091.Publishing {
	for n := range messages {
		messages[n].MessageId = ""
	}
	return messages
}

func unparsable() amqp091.Publishing {
	nested := amqp091.Table{}
	for range 40 {
		nested = amqp091.Table{"inner": nested}
	}
	return amqp091.Publishing{Headers: nested}
}

func padded(message amqp091.Publishing, size int) amqp091.Publishing {
	message.Body = append(message.Body, bytes.Repeat([]byte(" "), size-len(message.Body))...)
	return message
}

// awaitWaiting also waits for RabbitMQ to take back what a consumer had.
func (b *billing) awaitWaiting(queue string, n int) {
	b.Helper()
	poll.Until(b, fmt.Sprint(n, " messages in ", queue), func() bool {
		state := b.state(queue)
		return state.Messages == n && state.Consumers == 0
	})
}

func TestInboxStopsAtAMessageThatItCannotTake(t *testing.T) {
	t.Parallel()
	for _, queueType := range []string{"quorum", "classic"} {
		for name, c := range map[string]struct {
			message amqp091.Publishing
			reason  string
		}{
			"unparsable":     {unparsable(), "can't parse the headers"},
			"just too large": {padded(orderMessage("", 0), 100_001), "raise InboxOptions.MaxMessageSize"},
			"far too large":  {padded(orderMessage("", 0), 8<<20), "raise InboxOptions.MaxMessageSize"},
		} {
			t.Run(queueType+"/"+name, func(t *testing.T) {
				b := postgresBilling(t)
				arguments := amqp091.Table{"x-queue-type": queueType}
				if queueType == "quorum" {
					arguments["x-delivery-limit"] = 4
				}
				b.declare("mixed", arguments)
				b.publish("mixed", slices.Concat(anonymous(orderMessages(1, 150)), []amqp091.Publishing{c.message}, orderMessages(151, 170))...)
				b.options.MaxMessageSize = 100_000
				for range 6 { // neither restarts nor other replicas use up deliveries
					before := len(b.log.Lines(logStopped))
					st := b.open()
					stop := b.start(b.inbox(st, "mixed", toOrder).Run)
					b.awaitLog(before+1, logStopped)
					wantError(t, check(t, st), c.reason)
					stop()
				}
				b.wantOrders(span(1, 150)...)
				b.awaitWaiting("mixed", 21)
				b.wantProblem(c.reason, "bridge --namespace waybill resume --receiver inbox-reader.mixed@shop")
				if first, _, err := (&testBundle{url: b.url}).connect(t).Get("mixed", false); err == nil && first.MessageId != "" {
					t.Errorf("message %s is first, and not the one in the way", first.MessageId)
				}
			})
		}
	}
}

func TestReplicasStoreNothingBeyondAMessageThatCannotBeParsed(t *testing.T) {
	b := postgresBilling(t)
	b.declare("mixed", amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 20})
	b.publish("mixed", slices.Concat(orderMessages(1, 161), []amqp091.Publishing{unparsable()}, orderMessages(162, 400))...)
	var replicas []*amqp.Inbox
	for range 3 {
		replicas = append(replicas, b.inbox(b.open(inOrder), "mixed", toOrder))
	}
	for _, replica := range replicas {
		replica.SetTick(20 * time.Millisecond)
		b.start(replica.Run)
	}
	b.wantOrders(span(1, 161)...)
	b.awaitWaiting("mixed", 240)
	b.wantOrders(span(1, 161)...)
}

func TestASweepDoesNotWaitForAnotherConsumer(t *testing.T) {
	b := postgresBilling(t)
	b.declare("shared", nil)
	wantNoError(t, b.channel.Qos(1, 0, false))
	_, err := b.channel.Consume("shared", "stalled", false, false, false, false, nil)
	wantNoError(t, err)
	b.publish("shared", orderMessage("held", 0), unparsable())
	inbox := b.inbox(b.open(), "shared", toOrder)
	inbox.SetTick(20 * time.Millisecond)
	b.start(inbox.Run)
	b.awaitLog(1, logStopped) // from then on, it notices a resume
}

func TestAHigherMaxMessageSizeGetsPastTheMessage(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", orderMessage("1", 1), padded(orderMessage("2", 2), 2000), orderMessage("3", 3))
	b.options.MaxMessageSize = 1000
	b.start(b.inbox(b.open(), "orders", toOrder).Run)
	b.awaitLog(1, logStopped)
	b.options.MaxMessageSize = 2000
	st := b.open()
	b.start(b.inbox(st, "orders", toOrder).Run)
	b.wantOrders(1, 2, 3)
	poll.Until(t, "the pause ends", func() bool { return b.db.Count("pause") == 0 })
}

func TestInboxStopsAtAMessageThatIsTooLargeForMySQL(t *testing.T) {
	t.Parallel()
	b := newBilling(t, services.RabbitMQ(t), stores.MySQL(t, shared))
	var limit int
	wantNoError(t, b.db.SQL().QueryRow("SELECT @@max_allowed_packet").Scan(&limit))
	if limit > 16<<20 {
		t.Skip("RabbitMQ 4 doesn't accept a message that is too large for this server")
	}
	markup := amqp091.Publishing{MessageId: "markup", Body: bytes.Repeat([]byte("<a/>"), limit/8)}
	large := amqp091.Publishing{MessageId: "large", Body: fmt.Appendf(nil, `"%s"`, strings.Repeat("x", limit-2))}
	b.publish("orders", orderMessage("1", 1), markup, large, orderMessage("2", 2))
	st := b.open()
	b.start(b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
		return waybill.Event{Name: "order.placed", Payload: message.Body}, nil
	}).Run)
	b.awaitLog(1, logStopped, "max_allowed_packet")
	b.wantOrders(1)
	b.log.Want(t, 1, logAside, "markup")
	b.awaitWaiting("orders", 2)

	_, _, err := b.channel.Get("orders", true)
	wantNoError(t, err)
	_, err = b.db.Open(waybill.NewRegistry("")).Resume(t.Context(), waybill.DefaultLane, "inbox-reader.orders@shop")
	wantNoError(t, err)
	b.wantOrders(1, 2)
}

func TestAStopAtAMessageHoldsUpNeitherTheLineNorAnotherService(t *testing.T) {
	b := postgresBilling(t)
	b.options.MaxMessageSize = 1000
	b.publish("orders", amqp091.Publishing{MessageId: "junk"}, orderMessage("1", 1), padded(orderMessage("2", 2), 2000))
	inbox := b.orderedInbox(b.open(inOrder), 0, toOrder)
	inbox.SetTick(time.Hour)
	b.start(inbox.Run)
	b.awaitLog(1, logStopped)
	b.wantOrders(1)

	other := newBilling(t, services.RabbitMQ(t), b.db)
	other.options.MaxMessageSize = 1000
	other.start(other.inbox(b.db.Open(waybill.NewRegistry("audit")), "orders", toOrder).Run)
	other.awaitLog(1, logReading)
}

func TestInboxRefusesAStream(t *testing.T) {
	b := postgresBilling(t)
	b.declare("stream", amqp091.Table{"x-queue-type": "stream"})
	st := b.open()
	b.start(b.inbox(st, "stream", toOrder).Run)
	b.awaitLog(1, "use a classic or quorum queue")
	wantError(t, check(t, st), "use a classic or quorum queue")
	b.log.Want(t, 0, logReading)
}
