//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

const logAside = "set a message aside"

// openWithTargets opens a store with a receiver whose targets function fails if lookUp does.
func (b *billing) openWithTargets(ordered bool, lookUp func(context.Context, orderPlaced) error) store.Store {
	reg := billingRegistry()
	targets := func(ctx context.Context, order orderPlaced) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "all"}}, lookUp(ctx, order)
	}
	var opts waybill.Options
	if ordered {
		opts.Flow = &waybill.Flow{Ordered: true}
	}
	waybill.OnEach(reg, "order.notify", targets, func(context.Context, orderPlaced, string) error { return nil }, opts)
	return b.db.Open(reg)
}

func TestRestartsDoNotUseUpTheDeliveryLimit(t *testing.T) {
	b := postgresBilling(t)
	b.declare("limited", amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 20})
	b.publish("limited", orderMessages(1, 50)...)
	restarts := 0
	for ; len(b.log.Lines(logAside)) < 50 && restarts < 20; restarts++ {
		ctx, stop := context.WithCancel(t.Context())
		inbox := b.inbox(b.open(), "limited", func(message amqp091.Delivery) (any, error) {
			poll.Until(t, "it has got all messages", func() bool { return ctx.Err() != nil || b.state("limited").Messages == 0 })
			stop()
			return toOrder(message)
		})
		ended := b.start(func(context.Context) error { return inbox.Run(ctx) })
		poll.Until(t, "it stops or sets all aside", func() bool { return ctx.Err() != nil || len(b.log.Lines(logAside)) == 50 })
		stop()
		ended()
		b.awaitWaiting("limited", 50-len(b.log.Lines(logAside)))
	}
	b.log.Want(t, 50, logAside, "10 times")
	if restarts < 2 {
		t.Errorf("it has set them aside after %d starts", restarts)
	}

	repaired := b.open()
	b.inbox(repaired, "limited", toOrder)
	b.deliver(repaired)
	b.awaitCount(50, "history WHERE receiver = 'order.book'")
}

// A message that is moved back from a dead-letter queue can still have the header.
func TestInboxIgnoresADeliveryCountFromThePublisher(t *testing.T) {
	b := postgresBilling(t)
	b.declare("classic", nil)
	messages := orderMessages(1, 2)
	messages[0].Headers = amqp091.Table{"x-delivery-count": int64(20)}
	b.publish("classic", messages...)
	b.start(b.inbox(b.open(), "classic", toOrder).Run)
	b.wantOrders(1, 2)
}

func TestInboxGetsPastATargetsFunctionThatIsTooSlow(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"query", "function"} {
		t.Run(name, func(t *testing.T) {
			b := postgresBilling(t)
			st := b.openWithTargets(true, func(ctx context.Context, order orderPlaced) (err error) {
				if order.ID == 1 && name == "query" {
					_, err = b.db.SQL().ExecContext(ctx, "DO $$ BEGIN RAISE query_canceled; END $$")
				} else if order.ID == 1 {
					<-ctx.Done()
				}
				return err
			})
			inbox := b.inbox(st, "orders", toOrder)
			inbox.SetLimits(time.Millisecond, time.Second)
			b.publish("orders", orderMessages(1, 2)...)
			stop := b.start(inbox.Run)
			b.wantOrders(2)
			b.wantSettled(stop)
			b.log.Want(t, 1, logAside, "message.id=1")
		})
	}
}

func TestInboxKeepsTheOrderWhileATargetsFunctionFails(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		var failures atomic.Int64
		st := b.openWithTargets(true, func(_ context.Context, order orderPlaced) error {
			if order.ID == 2 && failures.Add(1) < 10 {
				return errors.New("connection refused")
			}
			return nil
		})
		inbox := b.orderedInbox(st, time.Hour, toOrder)
		b.publish("orders", orderMessages(1, 5)...)
		b.start(inbox.Run)
		b.wantOrders(span(1, 5)...)
	})
}

func TestInboxDoesNotWaitForATargetsFunctionIfNothingIsOrdered(t *testing.T) {
	b := postgresBilling(t)
	st := b.openWithTargets(false, func(context.Context, orderPlaced) error { return errors.New("no such customer") })
	inbox := b.inbox(st, "orders", toOrder)
	inbox.SetLimits(time.Hour, time.Minute)
	b.publish("orders", orderMessages(1, 20)...)
	b.start(inbox.Run)
	b.awaitLog(20, logAside, "no such customer")
}

func TestInboxDoesNotWaitForAKeyFunction(t *testing.T) {
	b := postgresBilling(t)
	noKey := waybill.KeyOf(func(orderPlaced) string { return "" })
	inbox := b.inbox(b.open(waybill.Options{Flow: &waybill.Flow{Key: noKey, Ordered: true}}), "orders", toOrder)
	inbox.SetLimits(time.Hour, time.Minute)
	b.publish("orders", orderMessages(1, 20)...)
	b.start(inbox.Run)
	b.awaitCount(20, inLine)
}

// outage fails each call until it is over, which is right after the fourth attempt to fire.
type outage struct {
	store.Store
	attempts atomic.Int64
}

func (o *outage) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	if o.attempts.Add(1) <= 4 {
		return nil, errors.New("connection refused")
	}
	return o.Store.FireAll(ctx, events...)
}

func (o *outage) Transaction(ctx context.Context, name string, f func(context.Context, any, store.Store) error) error {
	if n := o.attempts.Load(); n > 0 && n < 4 {
		return errors.New("connection refused")
	}
	return o.Store.Transaction(ctx, name, f)
}

func TestTheEndOfAnOutageSetsNothingAside(t *testing.T) {
	b := postgresBilling(t)
	inbox := b.inbox(&outage{Store: b.open()}, "orders", toOrder)
	inbox.SetLimits(0, time.Minute)
	b.publish("orders", orderMessage("1", 1))
	stop := b.start(inbox.Run)
	poll.Until(t, "the message is stored", func() bool { return b.db.Count("event") > 0 })
	b.wantSettled(stop)
	b.log.Want(t, 0, logAside)
}
