//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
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
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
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

func TestInboxWaitsForAnotherConsumerAfterItsOwnHasLeft(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		runs := 0
		poll.Until(b, "RabbitMQ has confirmed a close in time", func() bool {
			runs++
			b.publish("orders", orderMessages(runs, runs)...) // or a second run would distrust the queue's zeros
			stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
			b.awaitLog(runs, logReading)
			stop()
			b.awaitConsumers(0)
			return b.db.Count(recordOf(0)) == 1
		})
		wantNoError(b, b.channel.Qos(1, 0, false))
		_, err := b.channel.Consume("orders", "stuck", false, false, false, false, nil)
		wantNoError(b, err)
		b.publish("orders", orderMessages(1, 3)...)
		inbox := b.orderedInbox(b.open(inOrder), time.Hour, toOrder)
		inbox.SetForeign(0)
		inbox.SetLost(time.Hour)
		b.start(inbox.Run)
		b.wantProblem("a consumer that isn't one of this service's inboxes", "")
	})
}

func TestAReconnectDoesNotAddToTheRecordedConsumers(t *testing.T) {
	b := sqliteBilling(t)
	inbox, err := amqp.NewInbox(b.open(inOrder), through(b.proxy, b.url)+"?heartbeat=1", "orders", toOrder, b.options)
	wantNoError(t, err)
	inbox.SetTick(20 * time.Millisecond)
	inbox.SetLost(0)
	if inbox.HoldAfterLoss(t.Context()) > 0 {
		t.Skip("this RabbitMQ makes the Inbox wait for another minute")
	}
	b.start(inbox.Run)
	b.awaitLog(1, logReading)
	b.proxy.Cut()
	b.proxy.Restore()
	b.awaitLog(2, logReading)
	b.awaitCount(1, recordOf(1))
}

// The first replica stalls between subscribing and recording that, while the record still has a consumer of a lost node.
func TestANewSubscriptionIsNotTakenForALostOne(t *testing.T) {
	b := sqliteBilling(t)
	stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.awaitLog(1, logReading)
	stop()
	b.awaitConsumers(0)
	b.db.Exec(`UPDATE #declaration SET value = '{"consumers":1}' WHERE kind = 'inbox_consumers'`)
	b.publish("orders", orderMessages(1, 300)...)
	stalled, resume := context.WithCancel(t.Context())
	defer resume()
	b.start(b.orderedInbox(afterTransaction{b.open(inOrder), func() {
		if stalled.Err() == nil && b.db.Count(recordOf(0)) > 0 {
			<-stalled.Done()
		}
	}}, time.Hour, toOrder).Run)
	b.awaitCount(1, recordOf(0)) // so the others wait for every consumer
	resume()
	b.wantOrders(span(1, 300)...)
}

type afterTransaction struct {
	store.Store
	then func()
}

func (a afterTransaction) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	defer a.then()
	return a.Store.Transaction(ctx, txType, f)
}

func recordOf(consumers int) string {
	return fmt.Sprintf(`declaration WHERE kind = 'inbox_consumers' AND value LIKE '{"consumers":%d%%'`, consumers)
}

// A load balancer does this to the clients of a frozen node. RabbitMQ then still has messages for the lost consumer.
func TestInboxWaitsForALostConnectionThatRabbitMQStillHas(t *testing.T) {
	b := postgresBilling(t)
	balancer := newBalancer(t, hostOf(b.url))
	st := b.open(inOrder)
	inbox, err := amqp.NewInbox(st, strings.Replace(b.url, hostOf(b.url), balancer.Addr().String(), 1)+"?heartbeat=600", "orders", toOrder, b.options)
	wantNoError(t, err)
	inbox.SetTick(20 * time.Millisecond)
	b.start(inbox.Run)
	b.awaitLog(1, logReading)
	client, server := <-balancer.links, <-balancer.links
	wantNoError(t, client.Close())
	b.awaitLog(1, logStandby)
	b.publish("orders", orderMessages(1, 300)...)
	from := balancer.requests.Load()
	poll.Until(t, "the Inbox has had another look, many times", func() bool { return balancer.requests.Load() > from+200 })
	wantNoError(t, server.Close())
	b.wantOrders(span(1, 300)...)
}

// balancer is a proxy that doesn't pass on the end of a connection.
type balancer struct {
	net.Listener
	links    chan net.Conn // each client, followed by its server
	requests atomic.Int64
}

func (b *balancer) Write(data []byte) (int, error) {
	b.requests.Add(1)
	return len(data), nil
}

func newBalancer(t *testing.T, target string) *balancer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	wantNoError(t, err)
	b := &balancer{Listener: listener, links: make(chan net.Conn, 1000)}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				close(b.links)
				return
			}
			if server, err := net.Dial("tcp", target); err == nil {
				b.links <- client
				b.links <- server
				go func() { _, _ = io.Copy(io.MultiWriter(server, b), client) }()
				go func() { _, _ = io.Copy(client, server) }()
			}
		}
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		for conn := range b.links {
			_ = conn.Close()
		}
	})
	return b
}

func (b *billing) makeAutoDelete(isDurable bool) {
	_, err := b.channel.QueueDelete("orders", false, false, false)
	wantNoError(b, err)
	if _, err = b.channel.QueueDeclare("orders", isDurable, true, false, false, nil); err != nil && !isDurable {
		b.Skip("this RabbitMQ only allows durable queues:", err)
	}
	wantNoError(b, err)
}

func TestReplicasShareAnAutoDeleteQueue(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		t.Run(fmt.Sprint("durable=", isDurable), func(t *testing.T) {
			b := postgresBilling(t)
			b.makeAutoDelete(isDurable)
			stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
			b.awaitLog(1, logReading)
			second := b.open(inOrder)
			b.start(b.orderedInbox(second, time.Hour, toOrder).Run)
			b.awaitConsumers(2)
			poll.Until(t, "the status explains it, without an alarm", func() bool {
				report, err := ops.Status(t.Context(), second, nil)
				return err == nil && strings.Contains(fmt.Sprint(report.Hints), "the order can't hold") && len(b.inboxProblems(second)) == 0
			})
			wantNoError(t, check(t, second))
			stop()
			b.awaitConsumers(1)
			b.publish("orders", orderMessages(1, 100)...)
			b.wantOrders(span(1, 100)...)
		})
	}
}

func TestInboxRecognizesAnAutoDeleteQueueWithALongName(t *testing.T) {
	b, name := sqliteBilling(t), strings.Repeat("q", 200)
	_, err := b.channel.QueueDeclare(name, true, true, false, false, nil)
	wantNoError(t, err)
	for n := range 2 {
		b.start(b.inbox(b.open(inOrder), name, toOrder).Run)
		b.awaitLog(n+1, logReading)
	}
}

func TestInboxWarnsIfItCannotRecognizeAnAutoDeleteQueue(t *testing.T) {
	b := sqliteBilling(t)
	b.makeAutoDelete(true)
	inbox, err := amqp.NewInbox(b.open(), services.BrokerOf(t, b.url).User("", "", ".*"), "orders", toOrder, b.options)
	wantNoError(t, err)
	inbox.SetTick(20 * time.Millisecond)
	b.start(inbox.Run)
	b.awaitLog(1, logReading)
	b.startLedger()
	b.awaitLog(1, "can't tell whether its queue is auto-delete")
}

func TestAReplicaTakesOverTheLineOfAnAutoDeleteQueue(t *testing.T) {
	b := sqliteBilling(t)
	b.makeAutoDelete(true)
	b.start(b.orderedInbox(b.open(inOrder), time.Hour, toOrder).Run)
	b.awaitLog(1, logReading)
	var hasFailed atomic.Bool
	stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, func(amqp091.Delivery) (any, error) {
		hasFailed.Store(true)
		return nil, errors.New("a bug")
	}).Run)
	b.awaitConsumers(2)
	b.publish("orders", orderMessages(1, 20)...)
	poll.Until(t, "the second replica has got a message", hasFailed.Load)
	stop()
	b.awaitCount(20, "event WHERE name = 'order.placed'")
}

func TestANewOrderedReceiverDoesNotDeleteAQueue(t *testing.T) {
	b := postgresBilling(t)
	b.makeAutoDelete(true)
	b.start(b.orderedInbox(b.open(), time.Hour, toOrder).Run)
	b.awaitLog(1, logReading)
	b.startLedger()
	poll.Until(t, "the Inbox has noticed the receiver", func() bool {
		report, err := ops.Status(t.Context(), b.open(), nil)
		return err == nil && strings.Contains(fmt.Sprint(report.Hints), "the queue is auto-delete")
	})
	b.awaitConsumers(1)
	b.publish("orders", orderMessages(1, 3)...)
	b.wantOrders(1, 2, 3)
}

func TestADatabaseOutageDoesNotDeleteAQueue(t *testing.T) {
	for name, messages := range map[string]int{"busy": 300, "idle": 0} {
		t.Run(name, func(t *testing.T) {
			b := postgresBilling(t)
			b.makeAutoDelete(true)
			st, database := b.openBehindProxy()
			probes := &countedProbes{Store: st}
			inbox := b.orderedInbox(probes, time.Hour, toOrder)
			inbox.SetGiveWay(0)
			inbox.SetIdle(0)
			b.start(inbox.Run)
			b.awaitLog(1, logReading)
			database.Cut()
			b.publish("orders", orderMessages(1, messages)...)
			from := probes.calls.Load()
			poll.Until(t, "several probes have failed", func() bool { return probes.calls.Load() > from+3 })
			database.Restore()
			b.awaitConsumers(1)
			b.publish("orders", orderMessages(messages+1, messages+1)...)
			b.wantOrders(span(1, messages+1)...)
		})
	}
}

type countedProbes struct {
	store.Store
	calls atomic.Int64
}

func (c *countedProbes) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	c.calls.Add(1)
	return c.Store.Transaction(ctx, txType, f)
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

// The Inbox's program has neither a relay nor a receiver, and it has two replicas.
func TestAnOrderedSubscriberRunsMessagesInTheOrderOfTheQueue(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		const accounts, orders = 5, 200
		var mu sync.Mutex
		got := map[int][]int{}
		ledger := waybill.NewRegistry("ledger")
		waybill.Declare[orderPlaced](ledger, "order.placed")
		byAccount := waybill.KeyOf(func(order orderPlaced) string { return fmt.Sprint(order.ID % accounts) })
		waybill.On(ledger, "ledger.book", func(_ context.Context, order orderPlaced) error {
			mu.Lock()
			defer mu.Unlock()
			got[order.ID%accounts] = append(got[order.ID%accounts], order.ID)
			return nil
		}, waybill.Options{Flow: &waybill.Flow{Ordered: true, Key: byAccount}, Subscribe: true, Lane: "ledger"})
		b.deliver(b.db.Open(ledger))
		b.awaitCount(1, "subscription WHERE receiver = 'ledger.book'")
		b.awaitCount(1, `declaration WHERE kind = 'receiver' AND name = 'ledger.book'`)
		var failures atomic.Int64
		for range 2 {
			reg := waybill.NewRegistry("shop")
			waybill.Declare[orderPlaced](reg, "order.placed")
			b.start(b.orderedInbox(b.db.Open(reg), time.Hour, func(message amqp091.Delivery) (any, error) {
				if message.MessageId == "5" && failures.Add(1) <= 10 {
					return nil, errors.New("the lookup is down")
				}
				return toOrder(message)
			}).Run)
		}
		b.publish("orders", orderMessages(1, orders)...)
		b.awaitCount(orders, "history WHERE receiver = 'ledger.book' AND outcome = 'succeeded'")
		mu.Lock()
		defer mu.Unlock()
		for account, ids := range got {
			if !slices.IsSorted(ids) {
				b.Errorf("account %d got %v", account, ids)
			}
		}
	})
}
