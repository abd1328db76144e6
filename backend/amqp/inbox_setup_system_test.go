//go:build system || soak

package amqp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

type orderPlaced struct{ ID int }

// billing is a program with an Inbox. Its quorum queue "orders" moves a message to the queue "rejected" if the Inbox
// rejects it, or if it comes back more than twice.
type billing struct {
	*testing.T
	db      *stores.Database
	url     string // of RabbitMQ, without the proxy
	proxy   *fault.Proxy
	channel *amqp091.Channel
	options amqp.InboxOptions
	log     *logtest.Log
}

func onEachBilling(t *testing.T, test func(b *billing)) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) { test(newBilling(t, services.RabbitMQ(t), db)) }, shared)
}

func postgresBilling(t *testing.T) *billing {
	t.Parallel()
	return newBilling(t, services.RabbitMQ(t), stores.Postgres(t, shared))
}

func sqliteBilling(t *testing.T) *billing {
	t.Parallel()
	return newBilling(t, services.RabbitMQ(t), stores.SQLite(t, shared))
}

func newBilling(t *testing.T, brokerURL string, db *stores.Database) *billing {
	b := &billing{T: t, db: db, url: brokerURL, channel: (&testBundle{url: brokerURL}).connect(t)}
	b.proxy = fault.NewProxy(t, hostOf(brokerURL))
	b.options.Logger, b.log = logtest.New()
	wantNoError(t, b.channel.Confirm(false))
	b.declare("rejected", nil)
	b.declare("orders", amqp091.Table{
		"x-queue-type": "quorum", "x-delivery-limit": 2, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "rejected",
	})
	return b
}

func hostOf(address string) string {
	u, _ := url.Parse(address)
	return u.Host
}

func through(proxy *fault.Proxy, address string) string {
	u, _ := url.Parse(address)
	u.Host = proxy.Addr()
	return u.String()
}

func (b *billing) declare(queue string, arguments amqp091.Table) {
	b.Helper()
	_, err := b.channel.QueueDeclare(queue, true, false, false, false, arguments)
	wantNoError(b, err)
}

func (b *billing) state(queue string) amqp091.Queue {
	b.Helper()
	state, err := b.channel.QueueDeclarePassive(queue, true, false, false, false, nil)
	wantNoError(b, err)
	return state
}

func (b *billing) publish(queue string, messages ...amqp091.Publishing) {
	b.Helper()
	var confirms []*amqp091.DeferredConfirmation
	for _, message := range messages {
		confirm, err := b.channel.PublishWithDeferredConfirm("", queue, false, false, message)
		wantNoError(b, err)
		confirms = append(confirms, confirm)
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			b.Fatal("RabbitMQ didn't confirm a message")
		}
	}
}

func orderMessage(messageID string, id int) amqp091.Publishing {
	return amqp091.Publishing{MessageId: messageID, DeliveryMode: amqp091.Persistent, Body: fmt.Appendf(nil, `{"ID": %d}`, id)}
}

func orderMessages(first, last int) (messages []amqp091.Publishing) {
	for _, id := range span(first, last) {
		messages = append(messages, orderMessage(fmt.Sprint(id), id))
	}
	return messages
}

func span(first, last int) (ids []int) {
	for id := first; id <= last; id++ {
		ids = append(ids, id)
	}
	return ids
}

func toOrder(message amqp091.Delivery) (any, error) {
	var order orderPlaced
	err := json.Unmarshal(message.Body, &order)
	return order, err
}

func billingRegistry(opts ...waybill.Options) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "order.book", func(context.Context, orderPlaced) error { return nil }, opts...)
	return reg
}

func (b *billing) open(opts ...waybill.Options) store.Store {
	return b.db.Open(billingRegistry(opts...))
}

func (b *billing) inbox(st store.Store, queue string, event func(amqp091.Delivery) (any, error)) *amqp.Inbox {
	b.Helper()
	inbox, err := amqp.NewInbox(st, through(b.proxy, b.url), queue, event, b.options)
	wantNoError(b, err)
	inbox.SetGiveWay(time.Hour) // or a slow machine would use up deliveries
	return inbox
}

// start calls run until stop is called or the test ends.
func (b *billing) start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			b.Errorf("run: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	b.Cleanup(stop)
	return stop
}

func (b *billing) awaitLog(n int, parts ...string) {
	b.Helper()
	poll.Until(b, fmt.Sprint(n, " log lines with ", parts), func() bool { return len(b.log.Lines(parts...)) >= n })
}

func (b *billing) awaitConsumers(n int) {
	b.Helper()
	poll.Until(b, fmt.Sprint(n, " consumers"), func() bool { return b.state("orders").Consumers == n })
}

func (b *billing) events(name string) []*waybill.Event {
	b.Helper()
	events, err := b.open().Events(b.Context(), store.EventFilter{Name: name, Limit: 10_000})
	wantNoError(b, err)
	return events
}

// wantOrders waits for the last of the orders, and then compares all that are stored, in the order of their events.
func (b *billing) wantOrders(want ...int) {
	b.Helper()
	st := b.open()
	var got []int
	poll.Until(b, "the last order is stored", func() bool {
		events, err := st.Events(b.Context(), store.EventFilter{Name: "order.placed", Limit: 10_000})
		wantNoError(b, err)
		got = nil
		for _, event := range events {
			order, _ := waybill.Decode[orderPlaced](st.Info().Registry, event)
			got = append(got, order.ID)
		}
		return slices.Contains(got, want[len(want)-1])
	})
	if !slices.Equal(got, want) {
		b.Fatalf("stored the orders %v, want %v", got, want)
	}
}

// wantSettled stops an Inbox, and checks that it has acknowledged all messages.
func (b *billing) wantSettled(stop func()) {
	b.Helper()
	stop()
	b.awaitConsumers(0)
	if left := b.state("orders").Messages; left > 0 {
		b.Errorf("%d messages are still in the queue", left)
	}
	if n := b.state("rejected").Messages; n > 0 {
		b.Errorf("%d messages were rejected", n)
	}
}
