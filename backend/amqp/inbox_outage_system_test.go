//go:build system || soak

package amqp_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

const (
	logStuck   = "can't store a message"
	logWaiting = "wait for the database"
	logReading = "the inbox is reading"
)

// openAt opens a store on PostgreSQL with a pool of its own.
func (b *billing) openAt(address string, timeout time.Duration, opts ...waybill.Options) store.Store {
	st, err := postgres.Open(b.Context(), services.Pool(b, address), billingRegistry(opts...), postgres.Options{Timeout: timeout})
	wantNoError(b, err)
	return st
}

func (b *billing) openBehindProxy(opts ...waybill.Options) (store.Store, *fault.Proxy) {
	proxy := fault.NewProxy(b, hostOf(b.db.URL()))
	return b.openAt(through(proxy, b.db.URL()), time.Minute, opts...), proxy
}

func TestInboxOutlastsConsumerTimeout(t *testing.T) {
	t.Parallel()
	node := services.OwnRabbitMQ(t)
	node.Eval("application:set_env(rabbit,consumer_timeout,1000), application:set_env(rabbit,channel_tick_interval,200)")
	b := newBilling(t, node.URL, stores.Postgres(t, shared))
	st, database := b.openBehindProxy()
	stop := b.start(b.inbox(st, "orders", toOrder).Run)
	b.awaitConsumers(1)
	database.Cut()
	b.publish("orders", append([]amqp091.Publishing{orderMessage("", 1)}, orderMessages(2, 100)...)...)
	b.awaitLog(4, logWaiting)
	b.log.Want(t, 1, logReading)
	node.Eval("application:set_env(rabbit,consumer_timeout,600000)")
	database.Restore()
	b.wantOrders(span(1, 100)...)
	b.wantSettled(stop)
}

func TestInboxDoesNotSubscribeWhileATableRefusesRows(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		sql := stores.Pick(b.db, map[string]struct{ damage, repair string }{
			"postgres": {"ALTER TABLE #delivery RENAME TO away", "ALTER TABLE #away RENAME TO delivery"},
			"mysql":    {"ALTER TABLE #delivery RENAME TO away", "ALTER TABLE away RENAME TO #delivery"},
			"sqlite":   {"CREATE TRIGGER refuse BEFORE INSERT ON #delivery BEGIN SELECT RAISE(ABORT, 'no'); END", "DROP TRIGGER refuse"},
		})
		inbox := b.inbox(b.open(), "orders", toOrder)
		stop := b.start(inbox.Run)
		b.awaitConsumers(1)
		b.db.Exec(sql.damage)
		b.publish("orders", orderMessages(1, 20)...)
		b.awaitLog(3, logStuck)
		for range 5 { // a deploy that keeps crashing
			stop()
			before := len(b.log.Lines(logWaiting))
			stop = b.start(inbox.Run)
			b.awaitLog(before+1, logWaiting)
		}
		b.log.Want(b, 1, logReading)
		b.db.Exec(sql.repair)
		b.wantOrders(span(1, 20)...)
		b.wantSettled(stop)
	})
}

// A made-up message would pass here, so only the real one shows that subscribing again is useless.
func TestInboxWaitsForALockedKey(t *testing.T) {
	b := postgresBilling(t)
	ordered := waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(o orderPlaced) string { return fmt.Sprint(o.ID) }), Ordered: true}}
	holder, tx := b.db.Begin(b.open(ordered))
	_, err := holder.FireAll(t.Context(), orderPlaced{ID: 2})
	wantNoError(t, err)
	inbox := b.inbox(b.openAt(b.db.URL(), 2*time.Second, ordered), "orders", toOrder)
	inbox.SetLimits(0, time.Minute)
	stop := b.start(inbox.Run)
	b.publish("orders", orderMessages(1, 5)...)
	b.awaitLog(1, logStuck, "message.id=2")
	b.proxy.Cut()
	b.proxy.Restore()
	b.awaitLog(3, logStuck, "message.id=2")
	b.log.Want(t, 1, logReading)
	wantNoError(t, tx.Rollback())
	b.wantOrders(span(1, 5)...)
	b.wantSettled(stop)
}

func TestIdleInboxUnsubscribesDuringAnOutage(t *testing.T) {
	b := postgresBilling(t)
	st, database := b.openBehindProxy()
	inbox := b.inbox(st, "orders", toOrder)
	inbox.SetTick(10 * time.Millisecond)
	inbox.SetIdle(50 * time.Millisecond)
	b.start(inbox.Run)
	b.awaitConsumers(1)
	database.Cut()
	b.awaitConsumers(0)
	database.Restore()
	b.awaitConsumers(1)
	if n := b.db.Count("event"); n != 0 {
		t.Errorf("the tests of the database have left %d events", n)
	}
}

// lostAnswers commits, but reports an error for every second commit.
type lostAnswers struct {
	store.Store
	commits atomic.Int64
}

func (l *lostAnswers) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	ids, err := l.Store.FireAll(ctx, events...)
	if err == nil && l.commits.Add(1)%2 == 1 {
		return nil, errors.New("connection reset")
	}
	return ids, err
}

func TestInboxRepeatsACommitWhoseAnswerWasLost(t *testing.T) {
	onEachBilling(t, func(b *billing) {
		b.publish("orders", orderMessage("", 1), orderMessage("2", 2), orderMessage("", 3), orderMessage("4", 4))
		stop := b.start(b.inbox(&lostAnswers{Store: b.open()}, "orders", toOrder).Run)
		b.wantOrders(1, 2, 3, 4)
		b.publish("orders", orderMessage("5", 5))
		b.wantOrders(1, 2, 3, 4, 5)
		stop()
	})
}

func TestInboxWaitsForItsQueue(t *testing.T) {
	b := postgresBilling(t)
	b.start(b.inbox(b.open(), "late", toOrder).Run)
	b.awaitLog(2, "NOT_FOUND", "no queue 'late'") // the first attempt hasn't declared it
	b.declare("late", nil)
	b.publish("late", orderMessage("1", 1))
	b.wantOrders(1)
	_, err := b.channel.QueueDelete("late", false, false, false)
	wantNoError(t, err)
	b.awaitLog(1, "cancelled the subscription")
	b.declare("late", nil)
	b.publish("late", orderMessage("2", 2))
	b.wantOrders(1, 2)
}

func TestReplicasKeepTheOrderWithASingleActiveConsumer(t *testing.T) {
	b := postgresBilling(t)
	b.declare("ordered", amqp091.Table{"x-queue-type": "quorum", "x-single-active-consumer": true})
	b.publish("ordered", orderMessages(1, 2000)...)
	var seen atomic.Int64
	for range 3 {
		b.start(b.inbox(b.open(), "ordered", func(message amqp091.Delivery) (any, error) {
			if n := seen.Add(1); n%500 == 0 && n < 2000 {
				b.proxy.Cut()
				b.proxy.Restore()
			}
			return toOrder(message)
		}).Run)
	}
	b.wantOrders(span(1, 2000)...)
}

// Messages without an id would be stored twice if a stop lost an acknowledgement.
func TestInboxStopsCleanly(t *testing.T) {
	b := postgresBilling(t)
	b.declare("anonymous", amqp091.Table{"x-queue-type": "quorum"})
	messages := orderMessages(1, 2000)
	for n := range messages {
		messages[n].MessageId = ""
	}
	b.publish("anonymous", messages...)
	inbox := b.inbox(b.open(), "anonymous", toOrder)
	for range 8 {
		before := b.db.Count("event")
		stop := b.start(inbox.Run)
		poll.Until(t, "the inbox makes progress", func() bool { return b.db.Count("event") > min(before, 1999) })
		stop()
		poll.Until(t, "RabbitMQ has noticed the stop", func() bool { return b.state("anonymous").Consumers == 0 })
	}
	b.start(inbox.Run)
	b.wantOrders(span(1, 2000)...)
}

// stopping cancels the context of Run just before each transaction.
type stopping struct {
	store.Store
	cancel func()
}

func (s stopping) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	s.cancel()
	return s.Store.FireAll(ctx, events...)
}

func TestInboxFinishesItsTransactionAtAStop(t *testing.T) {
	b := postgresBilling(t)
	b.publish("orders", orderMessage("", 1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wantNoError(t, b.inbox(stopping{b.open(), cancel}, "orders", toOrder).Run(ctx))
	if n := b.db.Count("event"); n != 1 {
		t.Errorf("%d events, want 1", n)
	}
	b.wantSettled(cancel)
}

func TestInboxWaitsForTheRightToWrite(t *testing.T) {
	b := postgresBilling(t)
	role, address := services.PostgresRole(t, b.db.URL())
	exec := func(statements string) {
		services.PostgresExec(t, b.db.URL(), strings.ReplaceAll(statements, "@role", role))
	}
	exec(`GRANT USAGE ON SCHEMA waybill TO @role; GRANT ALL ON ALL TABLES IN SCHEMA waybill TO @role;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA waybill TO @role`)
	stop := b.start(b.inbox(b.openAt(address, time.Minute), "orders", toOrder).Run)
	b.awaitConsumers(1)

	exec("REVOKE INSERT ON waybill.delivery FROM @role")
	b.publish("orders", orderMessages(1, 5)...)
	b.awaitLog(2, logStuck, "permission denied")
	exec("GRANT INSERT ON waybill.delivery TO @role")
	b.wantOrders(span(1, 5)...)

	const disconnect = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '@role'"
	exec("ALTER ROLE @role SET default_transaction_read_only = on")
	exec(disconnect)
	b.publish("orders", orderMessages(6, 10)...)
	b.awaitLog(2, logStuck, "read-only")
	exec("ALTER ROLE @role RESET default_transaction_read_only")
	exec(disconnect)
	b.wantOrders(span(1, 10)...)
	b.wantSettled(stop)
	b.log.Want(t, 0, "aside", "receiver=")
}
