//go:build system || soak

package amqp_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

func TestInboxStoresEachMessageOnceInOrder(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.publish("orders", slices.Concat(orderMessages(1, 30), orderMessages(20, 250), orderMessages(1, 5), orderMessages(251, 300))...)
		stop := b.start(b.inbox(b.open(), "orders", toOrder).Run)
		b.wantOrders(span(1, 300)...)
		b.wantSettled(stop)
		if n := b.db.Count("delivery"); n != 300 {
			b.Errorf("%d deliveries, want 300", n)
		}
	})
}

func TestInboxTellsMessagesWithTheSameIDApart(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		st := b.open()
		otherApp, otherType := orderMessage("1", 1), orderMessage("1", 1)
		otherApp.AppId, otherType.Type = "warehouse", "order.paid"
		messages := []amqp091.Publishing{orderMessage("1", 1), orderMessage("1", 2), otherApp, otherType}
		for n, id := range []string{"line\nbreak", "nul\x00", "\xff\xfe", " space ", strings.Repeat("x", 255)} {
			messages = append(messages, orderMessage(id, 3+n))
		}
		b.publish("orders", slices.Concat(messages, messages, []amqp091.Publishing{orderMessage("", 8), orderMessage("", 8), orderMessage("", 9)})...)
		stop := b.start(b.inbox(st, "orders", toOrder).Run)
		b.wantOrders(1, 2, 1, 1, 3, 4, 5, 6, 7, 8, 8, 9)

		b.declare("audit", nil) // one message in two queues
		b.start(b.inbox(st, "audit", toOrder).Run)
		for _, queue := range []string{"orders", "audit"} {
			wantNoError(b, b.channel.QueueBind(queue, "", "amq.fanout", false, nil))
		}
		wantNoError(b, b.channel.Publish("amq.fanout", "", false, false, orderMessage("10", 10)))
		poll.Until(b, "both inboxes store the message", func() bool { return b.db.Count("event") == 14 })
		b.wantSettled(stop)
		b.log.Want(b, 1, "WARN", "doesn't have a MessageId")
	})
}

func TestInboxUsesTheDedupeKeyOfAnEnvelope(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", orderMessage("", 1), orderMessage("a", 1), orderMessage("b", 1), orderMessage("", 2))
	stop := b.start(b.inbox(b.open(), "orders", func(message amqp091.Delivery) (any, error) {
		order, err := toOrder(message)
		return &waybill.Envelope{Event: order, DedupeKey: fmt.Sprint("order-", order)}, err
	}).Run)
	b.wantOrders(1, 2)
	b.wantSettled(stop)
	b.log.Want(b, 0, "WARN")
}

func TestInboxTakesOverFromAConsumerThatUsedTheMessageID(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		st := b.open()
		_, err := st.FireAll(b.Context(), waybill.Envelope{Event: orderPlaced{ID: 1}, DedupeKey: "1"})
		wantNoError(b, err)
		b.publish("orders", orderMessages(1, 3)...)
		stop := b.start(b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
			order, err := toOrder(message)
			return waybill.Envelope{Event: order, DedupeKey: message.MessageId}, err
		}).Run)
		b.wantOrders(1, 2, 3)
		b.wantSettled(stop)
	})
}

func TestInboxLogsACopyThatWasPublishedAgain(t *testing.T) {
	b := postgresBilling(t)
	st := b.open()
	b.publish("orders", orderMessage("lamp", 1), orderMessage("lamp", 0), orderMessage("lamp", 1), orderMessage("a", 2))
	b.start(b.inbox(st, "orders", toOrder).Run)
	b.wantOrders(1, 0, 2)
	b.publish("orders", orderMessage("lamp", 0), orderMessage("b", 3))
	b.wantOrders(1, 0, 2, 3)
	b.awaitLog(2, "skipped a message as a copy", "message.id=lamp")
}

func TestMessageIDIsTheCorrelationID(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", amqp091.Publishing{MessageId: "junk"}, orderMessage("plain", 1), orderMessage("envelope", 2),
		orderMessage("event", 3), orderMessage(" space", 4), orderMessage("line\nbreak", 5))
	b.start(b.inbox(b.open(), "orders", func(message amqp091.Delivery) (any, error) {
		order, err := toOrder(message)
		switch message.MessageId {
		case "envelope":
			return waybill.Envelope{Event: order, CorrelationID: "ours"}, err
		case "event":
			return &waybill.Event{Name: "order.placed", Payload: message.Body, CorrelationID: "ours"}, err
		}
		return order, err
	}).Run)
	b.wantOrders(span(1, 5)...)
	for id, want := range map[string]int{"junk": 1, "plain": 1, "ours": 2} {
		if n := b.db.Count("event WHERE correlation_id = '" + id + "'"); n != want {
			t.Errorf("%d events have the correlation id %q, want %d", n, id, want)
		}
	}
}

func TestInboxKeepsTheTrace(t *testing.T) {
	b := postgresBilling(t)
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	messages := orderMessages(1, 3)
	messages[0].Headers = amqp091.Table{"traceparent": parent, "tracestate": "a=b", "baggage": "tenant=7", "token": "secret"}
	messages[1].Headers = amqp091.Table{"Traceparent": []byte(parent), "baggage": "nul\x00"}
	b.publish("orders", messages...)
	b.start(b.inbox(b.open(), "orders", toOrder).Run)
	b.wantOrders(1, 2, 3)
	var got []string
	for _, event := range b.events("order.placed") {
		delete(event.Headers, "waybill-message-id")
		got = append(got, fmt.Sprint(event.Headers))
	}
	want := []string{"map[baggage:tenant=7 traceparent:" + parent + " tracestate:a=b]", "map[traceparent:" + parent + "]", "map[]"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestInboxOnlyDropsWhatTheFunctionCancels(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		type undeclared struct{}
		byID := waybill.KeyOf(func(order orderPlaced) string { return fmt.Sprint(100 / order.ID) }) // panics at 0
		st := b.open(waybill.Options{Flow: &waybill.Flow{Key: byID}})
		var messages []amqp091.Publishing
		for n, id := range []string{"permanent", "cancel", "error", "panic", "undeclared", "nil", "no JSON", "no key", "ack"} {
			messages = append(messages, amqp091.Publishing{MessageId: id, Body: []byte("<confidential/>")}, orderMessage("good", n+1))
		}
		b.publish("orders", messages...)
		stop := b.start(b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
			switch message.MessageId {
			case "permanent":
				return nil, waybill.Permanent(errors.New("it isn't an order"))
			case "cancel":
				return nil, waybill.Cancel(nil)
			case "panic":
				panic("a bug")
			case "undeclared":
				return undeclared{}, nil
			case "nil":
				return nil, nil
			case "no JSON":
				return waybill.Event{Name: "order.placed", Payload: message.Body}, nil
			case "no key":
				return orderPlaced{}, nil
			case "ack":
				return nil, message.Ack(false)
			}
			return toOrder(message)
		}).Run)
		b.wantOrders(span(1, 9)...)
		b.wantSettled(stop)
		if n := b.db.Count("delivery WHERE receiver = 'inbox.orders'"); n != 8 {
			b.Errorf("%d messages are set aside, want 8", n)
		}
		b.log.Want(b, 8, "set a message aside")
		b.log.Want(b, 1, "set a message aside", "the type is not declared")
		b.deliver(st)
		b.awaitCount(1, failedAside+" AND error LIKE '%t an order'")
		b.log.Want(b, 0, "confidential")
	})
}

func TestNextReleaseStoresTheMessagesThatWereSetAside(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		odd := amqp091.Publishing{
			MessageId: "\xff\x00", Type: "order.v2", AppId: "shop", ContentType: "application/protobuf", CorrelationId: "c",
			Priority: 3, DeliveryMode: 2, Timestamp: time.Unix(1_800_000_000_000, 0), Body: []byte("\x00\xff"),
			Headers: amqp091.Table{"version": int32(2), "tags": []any{"a", nil}, "sent": time.Unix(1_800_000_000_000, 0)},
		}
		bodies := []string{"", "<order/>", `"\u0000 \ud800"`, strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)}
		messages := []amqp091.Publishing{odd, odd, {Headers: amqp091.Table{"\xff": 1, "far": time.Unix(math.MaxInt32<<12, 0)}}}
		for _, body := range bodies {
			messages = append(messages, amqp091.Publishing{MessageId: "m", Body: []byte(body)})
		}
		b.publish("orders", append(messages, orderMessage("1", 1))...)
		var first atomic.Pointer[amqp091.Delivery]
		stop := b.start(b.inbox(b.open(), "orders", func(message amqp091.Delivery) (any, error) {
			first.CompareAndSwap(nil, &message)
			return toOrder(message)
		}).Run)
		b.wantOrders(1)
		b.wantSettled(stop)

		st := b.open()
		inbox := b.inbox(st, "orders", func(message amqp091.Delivery) (any, error) {
			if message.Type == odd.Type && message.DeliveryTag == 0 {
				want := *first.Load()
				want.ConsumerTag, want.DeliveryTag = "", 0
				if diff := cmp.Diff(want, message); diff != "" {
					b.Error(diff)
				}
			}
			if message.MessageId == "m" && !slices.Contains(bodies, string(message.Body)) {
				b.Errorf("the body has become %.100q", message.Body)
			}
			return orderPlaced{ID: max(2, int(message.Priority))}, nil
		})
		b.start(func(ctx context.Context) error {
			return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: b.options.Logger})
		})
		poll.Until(b, "the receiver gets all orders", func() bool { return b.db.Count("history WHERE receiver = 'order.book'") >= 7 })
		b.publish("orders", odd, amqp091.Publishing{Priority: 4}) // a late copy, and a new message
		stop = b.start(inbox.Run)
		poll.Until(b, "the new message is stored", func() bool {
			return slices.ContainsFunc(b.events("order.placed"), func(e *waybill.Event) bool { return bytes.ContainsRune(e.Payload, '4') })
		})
		b.wantSettled(stop)
		if n := len(b.events("order.placed")); n != 8 {
			b.Errorf("%d orders are stored, want 8", n)
		}
	})
}

func TestInboxStoresAnEventWhoseTargetHasAUniqueKeyInUse(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		reg := billingRegistry()
		reg.Add(waybill.Receiver{
			Key: "order.summarize", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: "all", UniqueKeys: []string{"summary"}}}, nil
			},
		})
		b.publish("orders", orderMessages(1, 5)...)
		b.start(b.inbox(b.db.Open(reg), "orders", toOrder).Run)
		b.wantOrders(span(1, 5)...)
		if n := b.db.Count("delivery"); n != 6 {
			b.Errorf("%d deliveries, want one for each order and one summary", n)
		}
	})
}

// groupSizes records the number of events in each transaction.
type groupSizes struct {
	store.Store
	largest atomic.Int64
}

func (g *groupSizes) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	g.largest.Store(max(g.largest.Load(), int64(len(events))))
	time.Sleep(50 * time.Millisecond) // lets the next messages arrive
	return g.Store.FireAll(ctx, events...)
}

func TestInboxLimitsTheBytesOfATransaction(t *testing.T) {
	b := postgresBilling(t)
	messages := orderMessages(1, 12)
	for n := range messages {
		messages[n].Body = append(messages[n].Body, bytes.Repeat([]byte(" "), 2<<20)...)
	}
	b.publish("orders", messages...)
	st := &groupSizes{Store: b.open()}
	b.start(b.inbox(st, "orders", toOrder).Run)
	b.wantOrders(span(1, 12)...)
	if n := st.largest.Load(); n > 2 {
		t.Errorf("%d messages of 2 MiB in one transaction, want at most 2", n)
	}
}

func TestNewInboxChecksItsArguments(t *testing.T) {
	b := postgresBilling(t)
	st := b.open()
	b.inbox(st, "orders", toOrder)
	_, err := amqp.NewInbox(st, b.url, "orders", toOrder)
	wantError(t, err, "only one inbox for each queue")
	_, err = amqp.NewInbox(st, b.url, "", toOrder)
	wantError(t, err, "the name of a queue")
	_, err = amqp.NewInbox(st, b.url, "audit", nil)
	wantError(t, err, "a function")
	_, err = amqp.NewInbox(st, "localhost", "audit", toOrder)
	wantError(t, err, "URL")
}
