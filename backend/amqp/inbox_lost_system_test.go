//go:build system || soak

package amqp_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/services"
)

// addLostConsumer stands in for a lost node: RabbitMQ counts its consumer, the record has it, and it takes nothing more.
func (b *billing) addLostConsumer() {
	b.awaitConsumers(0)
	wantNoError(b, b.channel.Qos(1, 0, false))
	taken, err := b.channel.Consume("orders", "lost", false, false, false, false, nil)
	wantNoError(b, err)
	b.publish("orders", orderMessage("lost", 0))
	<-taken
	b.db.Exec(`UPDATE #declaration SET value = '{"consumers":1}' WHERE kind = 'inbox_consumers'`)
}

// startAt starts an ordered Inbox that doesn't wait for RabbitMQ's timeouts.
func (b *billing) startAt(url string) (stop func()) {
	inbox, err := amqp.NewInbox(b.open(inOrder), url, "orders", toOrder, b.options)
	wantNoError(b, err)
	inbox.SetTick(50 * time.Millisecond)
	inbox.SetLost(0)
	return b.start(inbox.Run)
}

func besideALostConsumer(t *testing.T) *billing {
	b := sqliteBilling(t)
	stop := b.startAt(b.url)
	b.awaitLog(1, logReading)
	stop()
	b.addLostConsumer()
	return b
}

func TestARefusedSubscriptionDoesNotForgetALostConsumer(t *testing.T) {
	b := besideALostConsumer(t)
	b.publish("orders", orderMessages(1, 5)...)
	stop := b.startAt(services.BrokerOf(t, b.url).User(".*", ".*", ""))
	b.awaitLog(1, "isn't reading its queue")
	stop()
	b.startAt(b.url)
	b.wantOrders(span(1, 5)...)
}

func TestAFailedCountDoesNotForgetALostConsumer(t *testing.T) {
	b := besideALostConsumer(t)
	path := newBalancer(t, hostOf(b.url))
	stop := b.startAt(strings.Replace(b.url, hostOf(b.url), path.Addr().String(), 1))
	b.awaitLog(1, logStandby)
	path.Close() // only new connections fail
	b.publish("orders", orderMessages(1, 5)...)
	b.wantOrders(span(1, 5)...)
	stop()
	b.publish("orders", orderMessages(6, 10)...)
	b.startAt(b.url)
	b.wantOrders(span(1, 10)...)
}

func TestTheLineMovesBesideALostConsumerOfAnIdleQueue(t *testing.T) {
	b := sqliteBilling(t)
	fail := func(amqp091.Delivery) (any, error) { return nil, errors.New("a bug") }
	stop := b.start(b.orderedInbox(b.open(inOrder), time.Hour, fail).Run)
	b.awaitLog(1, logReading)
	b.publish("orders", orderMessages(1, 5)...)
	b.awaitCount(5, inLine)
	stop()
	b.addLostConsumer()
	b.startAt(b.url)
	b.wantOrders(span(1, 5)...)
}

func TestTakesOverARecordOfALaterRelease(t *testing.T) {
	b := besideALostConsumer(t)
	b.db.Exec(`UPDATE #declaration SET value = '{"consumers":1,"node":"a"}' WHERE kind = 'inbox_consumers'`)
	b.publish("orders", orderMessages(1, 5)...)
	b.startAt(b.url)
	b.wantOrders(span(1, 5)...)
}
