//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

const logStandby = "on standby"

var inOrder = waybill.Options{Flow: &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(orderPlaced) string { return "all" })}}

// orderedInbox lets later messages wait for that long.
func (b *billing) orderedInbox(st store.Store, wait time.Duration, event func(amqp091.Delivery) (any, error)) *amqp.Inbox {
	inbox := b.inbox(st, "orders", event)
	inbox.SetTick(20 * time.Millisecond)
	inbox.SetLimits(wait, time.Minute)
	return inbox
}

func (b *billing) deliver(st store.Store) (stop func()) {
	return b.start(func(ctx context.Context) error {
		return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: b.options.Logger})
	})
}

func (b *billing) awaitCount(n int, rows string) {
	b.Helper()
	poll.Until(b, rows, func() bool { return b.db.Count(rows) == n })
}

const (
	inLine      = "delivery WHERE receiver = 'inbox.orders'"
	failedAside = "history WHERE receiver = 'inbox.orders' AND outcome = 'failed'"
)

func TestOnlyOneReplicaReadsForAnOrderedReceiver(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.publish("orders", orderMessages(1, 1000)...)
		var replicas []*amqp.Inbox
		for range 4 {
			replicas = append(replicas, b.orderedInbox(b.open(inOrder), time.Hour, toOrder))
		}
		for _, replica := range replicas {
			b.start(replica.Run)
		}
		b.wantOrders(span(1, 1000)...)
		b.awaitLog(3, logStandby)
		b.log.Want(b, 1, logReading)
	})
}

func TestInboxKeepsTheOrderOfAReceiverInAnotherProgram(t *testing.T) {
	b := postgresBilling(t)
	worker := b.deliver(b.open(inOrder))
	b.awaitCount(1, `declaration WHERE kind = 'receiver' AND value LIKE '%"ordered":true%'`)
	worker()
	for range 2 {
		reg := waybill.NewRegistry("shop")
		b.start(b.orderedInbox(b.db.Open(reg), time.Hour, toOrder).Run)
	}
	b.awaitLog(1, logStandby)
	b.awaitLog(1, logReading)
	b.log.Want(t, 1, logReading)
}

func TestInboxWaitsForAnotherConsumerOfAnOrderedQueue(t *testing.T) {
	b := postgresBilling(t)
	_, err := b.channel.Consume("orders", "earlier release", false, false, false, false, nil)
	wantNoError(t, err)
	st := b.open(inOrder)
	inbox := b.orderedInbox(st, time.Hour, toOrder)
	inbox.SetForeign(0)
	b.start(inbox.Run)
	b.wantProblem("a consumer that isn't one of this service's inboxes", "")
	wantNoError(t, check(t, st)) // or a rolling deploy would never stop the other one

	wantNoError(t, b.channel.Cancel("earlier release", false))
	b.publish("orders", orderMessages(1, 3)...)
	b.wantOrders(1, 2, 3)
}

func TestInboxRefusesToStandByForAnAutoDeleteQueue(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		t.Run(fmt.Sprint("durable=", isDurable), func(t *testing.T) {
			b := postgresBilling(t)
			_, err := b.channel.QueueDelete("orders", false, false, false)
			wantNoError(t, err)
			if _, err = b.channel.QueueDeclare("orders", isDurable, true, false, false, nil); err != nil && !isDurable {
				t.Skip("this RabbitMQ only allows durable queues:", err)
			}
			wantNoError(t, err)
			b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
			b.awaitLog(1, logReading) // one replica is no worse off than any other consumer of such a queue

			second := b.open(inOrder)
			b.start(b.orderedInbox(second, time.Hour, toOrder).Run)
			poll.Until(t, "the second replica decides", func() bool {
				return len(b.log.Lines(logStandby))+len(b.log.Lines("auto-delete")) > 0
			})
			b.log.Want(t, 0, logStandby)
			if err := check(t, second); err == nil || !strings.Contains(err.Error(), "x-expires") {
				t.Errorf("the check returned %v, so a rolling deploy would stop the replica that keeps the queue alive", err)
			}
			b.publish("orders", orderMessages(1, 3)...)
			b.wantOrders(1, 2, 3)
		})
	}
}

func TestInboxStandsByForAClassicQueueThatStays(t *testing.T) {
	b := postgresBilling(t)
	_, err := b.channel.QueueDelete("orders", false, false, false)
	wantNoError(t, err)
	b.declare("orders", amqp091.Table{"x-expires": 3_600_000})
	stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.awaitLog(1, logReading)
	b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.awaitLog(1, logStandby)
	stop()
	b.publish("orders", orderMessages(1, 3)...)
	b.wantOrders(1, 2, 3)
}

func TestAReplicaWithoutItsDatabaseGivesWay(t *testing.T) {
	b := postgresBilling(t)
	st, database := b.openBehindProxy(inOrder)
	cutOff := b.orderedInbox(st, time.Hour, toOrder)
	cutOff.SetGiveWay(0)
	b.start(cutOff.Run)
	b.awaitLog(1, logReading)
	b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.awaitLog(1, logStandby)
	database.Cut()
	b.publish("orders", orderMessages(1, 500)...)
	b.wantOrders(span(1, 500)...)
}

func TestLaterMessagesWaitInTheDatabaseForOneThatFails(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.publish("orders", orderMessages(1, 300)...)
		stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, func(message amqp091.Delivery) (any, error) {
			if message.MessageId == "3" || message.MessageId == "200" {
				return nil, errors.New("a bug")
			}
			return toOrder(message)
		}).Run)
		b.awaitCount(298, inLine)
		b.wantSettled(stop)
		b.wantOrders(1, 2)

		b.publish("orders", orderMessages(301, 310)...)
		b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
		b.wantOrders(span(1, 310)...)
		b.awaitCount(0, inLine)
	})
}

func TestAReleaseThatFailsForAllMessagesLosesNoPlace(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", orderMessages(1, 250)...)
	stop := b.start(b.orderedInbox(b.open(inOrder), 0, func(amqp091.Delivery) (any, error) { return nil, errors.New("a bug") }).Run)
	b.awaitCount(250, inLine)
	b.wantProblem("keeps failing at the message in event", "--show-payload")
	b.wantProblem("bridge --namespace waybill cancel --event", "bridge --namespace waybill show event")
	stop()
	b.start(b.orderedInbox(b.open(inOrder), 0, toOrder).Run)
	b.wantOrders(span(1, 250)...)
}

func TestJunkDoesNotHoldUpAMessageWhoseFailureHasPassed(t *testing.T) {
	b := postgresBilling(t)
	var failures atomic.Int64
	b.start(b.orderedInbox(b.open(inOrder), 0, func(message amqp091.Delivery) (any, error) {
		if message.MessageId == "1" || failures.Add(1) <= 5 {
			return nil, errors.New("not now")
		}
		return toOrder(message)
	}).Run)
	b.publish("orders", orderMessages(1, 2)...)
	b.wantOrders(2)
}

func TestOneLuckyCallDuringAnOutageOvertakesNothing(t *testing.T) {
	b := postgresBilling(t)
	var isOver, wasLucky atomic.Bool
	var tries, callsSince atomic.Int64
	b.publish("orders", orderMessages(1, 20)...)
	b.start(b.orderedInbox(b.open(inOrder), 0, func(message amqp091.Delivery) (any, error) {
		if wasLucky.Load() {
			callsSince.Add(1)
		}
		if isOver.Load() || (message.MessageId == "10" && tries.Add(1) == 2 && !wasLucky.Swap(true)) {
			return toOrder(message)
		}
		return nil, errors.New("the lookup is down")
	}).Run)
	poll.Until(b, "the Inbox has gone on after the lucky call", func() bool { return callsSince.Load() > 30 })
	isOver.Store(true)
	b.awaitCount(0, inLine)
	b.awaitCount(0, "delivery WHERE status = 'failed'")
	b.wantOrders(span(1, 20)...)
}

func TestAnOvertakenMessageOnlyRunsIfItIsRetried(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		var isFixed atomic.Bool
		st := b.open(inOrder)
		inbox := b.orderedInbox(st, 0, func(message amqp091.Delivery) (any, error) {
			if !isFixed.Load() && (message.MessageId == "2" || message.MessageId == "4") {
				return nil, errors.New("a bug")
			}
			return toOrder(message)
		})
		b.start(inbox.Run)
		b.publish("orders", orderMessages(1, 2)...)
		b.wantProblem("keeps failing", "")
		b.publish("orders", orderMessages(3, 5)...)
		b.wantOrders(1, 3, 5)

		isFixed.Store(true)
		b.deliver(st)
		b.awaitCount(2, failedAside+" AND error LIKE '%overtaken it: a bug'")
		b.wantOrders(1, 3, 5)
		_, err := st.Retry(b.Context(), store.Filter{Receiver: "inbox.orders"})
		wantNoError(b, err)
		poll.Until(b, "the retries store both", func() bool { return len(b.events("order.placed")) == 5 })
	})
}

func TestNothingWaitsForAPermanentErrorOrWithoutAnOrderedReceiver(t *testing.T) {
	b := postgresBilling(t)
	inbox := b.orderedInbox(b.open(inOrder), time.Hour, func(message amqp091.Delivery) (any, error) {
		switch message.MessageId {
		case "permanent":
			return nil, waybill.Permanent(errors.New("it isn't an order"))
		case "unordered":
			return waybill.Event{Name: "page.viewed", Payload: []byte("{}")}, nil
		}
		return toOrder(message)
	})
	b.publish("orders", slices.Concat([]amqp091.Publishing{{MessageId: "permanent"}}, orderMessages(1, 2),
		[]amqp091.Publishing{{MessageId: "junk"}, orderMessage("3", 3), {MessageId: "unordered"}})...)
	b.start(inbox.Run)
	b.awaitCount(1, "event WHERE name = 'page.viewed'")
	b.wantOrders(1, 2)

	junk, err := b.open().Events(t.Context(), store.EventFilter{CorrelationID: "junk"})
	wantNoError(t, err)
	_, _, err = b.open().Cancel(t.Context(), store.Filter{Events: []int64{junk[0].ID}})
	wantNoError(t, err)
	b.wantOrders(1, 2, 3)
}

func TestALineWithoutAnInboxEndsAsFailedDeliveries(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", amqp091.Publishing{MessageId: "junk"}, orderMessage("1", 1))
	st := b.open(inOrder)
	stop := b.start(b.orderedInbox(st, time.Hour, toOrder).Run)
	b.awaitCount(2, inLine)
	stop()
	_, err := st.Retry(t.Context(), store.Filter{Receiver: "inbox.orders", Status: waybill.Pending, Early: true}) // a day later
	wantNoError(t, err)
	b.deliver(st)
	b.awaitCount(2, failedAside)
	if n := len(b.events("order.placed")); n != 0 {
		t.Errorf("workers have fired %d messages of the line", n)
	}
}

func TestOnlyTheFunctionsDedupeKeyDecidesAboutMessagesThatWereSetAside(t *testing.T) {
	for name, opts := range map[string]waybill.Options{"ordered": inOrder, "unordered": {}} {
		t.Run(name, func(t *testing.T) {
			b := postgresBilling(t)
			for _, sequence := range []int32{1, 2, 2, 3} {
				b.publish("orders", amqp091.Publishing{MessageId: "lamp", Headers: amqp091.Table{"sequence": sequence}})
			}
			stop := b.start(b.orderedInbox(b.open(opts), time.Hour, toOrder).Run)
			b.publish("orders", orderMessage("last", 4))
			b.awaitCount(1, "event WHERE correlation_id = 'last'")
			b.wantSettled(stop)
			st := b.open(opts)
			b.start(b.orderedInbox(st, time.Hour, func(message amqp091.Delivery) (any, error) {
				sequence, _ := message.Headers["sequence"].(int32)
				return waybill.Envelope{Event: orderPlaced{}, DedupeKey: fmt.Sprint("lamp-", sequence)}, nil
			}).Run)
			b.deliver(st)
			b.awaitCount(4, "event WHERE name = 'order.placed'")
		})
	}
}

// The function ends its goroutine, which to the Inbox is as abrupt as a crash.
func TestAMessageThatCrashesTheProcessTakesNoOtherWithIt(t *testing.T) {
	b := postgresBilling(t)
	b.declare("limited", amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 20})
	b.publish("limited", orderMessages(1, 30)...)
	var crashes atomic.Int64
	inbox := b.inbox(b.open(inOrder), "limited", func(message amqp091.Delivery) (any, error) {
		if message.MessageId == "1" {
			crashes.Add(1)
			runtime.Goexit()
		}
		return toOrder(message)
	})
	inbox.SetTick(20 * time.Millisecond)
	b.start(func(ctx context.Context) error {
		for ctx.Err() == nil && crashes.Load() < 20 {
			var process sync.WaitGroup
			process.Go(func() { _ = inbox.Run(ctx) })
			process.Wait()
		}
		return nil
	})
	b.wantOrders(span(2, 30)...)
	if n, kept := crashes.Load(), b.db.Count("delivery WHERE receiver = 'inbox.limited'"); n > 11 || kept == 0 {
		t.Errorf("%d crashes, and %d messages kept; want at most 10 before it is set aside, one after that, and the message", n, kept)
	}
}

func TestACrashInTheLineUsesUpNoDeliveries(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", orderMessage("1", 1))
	stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, func(amqp091.Delivery) (any, error) { return nil, errors.New("a bug") }).Run)
	b.awaitCount(1, inLine)
	b.wantSettled(stop)
	b.publish("orders", orderMessages(2, 10)...)
	crashing := b.orderedInbox(b.open(inOrder), time.Hour, func(amqp091.Delivery) (any, error) {
		runtime.Goexit()
		return nil, nil
	})
	for range 5 {
		var process sync.WaitGroup
		process.Go(func() { _ = crashing.Run(t.Context()) })
		process.Wait()
	}
	b.log.Want(t, 1, logReading)
	b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.wantOrders(span(1, 10)...)
}

// startLedger records an ordered subscriber of another service.
func (b *billing) startLedger() {
	reg := waybill.NewRegistry("ledger")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.On(reg, "ledger.book", func(context.Context, orderPlaced) error { return nil },
		waybill.Options{Flow: inOrder.Flow, Subscribe: true, Lane: "ledger"})
	stop := b.deliver(b.db.Open(reg))
	b.awaitCount(1, "subscription WHERE receiver = 'ledger.book'")
	stop()
}

func TestInboxKeepsTheOrderOfAnotherServicesSubscriber(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.startLedger()
		var isFixed atomic.Bool
		b.publish("orders", append(orderMessages(1, 5), amqp091.Publishing{MessageId: "unordered"})...)
		b.start(b.orderedInbox(b.open(), time.Hour, func(message amqp091.Delivery) (any, error) {
			switch {
			case message.MessageId == "2" && !isFixed.Load():
				return nil, errors.New("the lookup is down")
			case message.MessageId == "unordered":
				return waybill.Event{Name: "page.viewed", Payload: []byte("{}")}, nil
			}
			return toOrder(message)
		}).Run)
		b.awaitCount(1, "event WHERE name = 'page.viewed'")
		b.wantOrders(1)
		isFixed.Store(true)
		b.wantOrders(span(1, 5)...)
	})
}

func TestAnInboxWithoutARelayNoticesANewOrderedSubscriber(t *testing.T) {
	b := postgresBilling(t)
	for range 2 {
		inbox := b.orderedInbox(b.open(), time.Hour, toOrder)
		inbox.SetIdle(time.Hour) // as if messages kept arriving
		b.start(inbox.Run)
	}
	b.awaitLog(2, logReading)
	b.startLedger()
	b.awaitLog(1, logStandby)
}
