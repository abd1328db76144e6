//go:build system || soak

package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The server of each queue fails in several ways while receivers run, messages wait and rows
// are due. Each delivery must succeed once, long before its queue lease expires.
func TestQueueOutages(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) (*testBundle, queueServer){
		"Asynq": onAsynq, "River in the store's database": onRiver, "River in another database": onOtherRiver, "RabbitMQ": onRabbitMQ,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, server := open(t)
			b.up(b.start("shop", "relay"))
			b.up(b.start("shop", "worker"))
			orders := 0
			for _, outage := range []struct {
				name string
				run  func()
			}{
				{"connections cut", func() {
					server.proxy.Cut()
					time.Sleep(outageLasts)
					server.proxy.Restore()
				}},
				{"no answers", func() {
					server.proxy.Hold()
					time.Sleep(outageLasts)
					server.proxy.Restore()
				}},
				// RabbitMQ 3.10 can lose a quorum queue that was declared seconds before a kill.
				{"server killed and started again", server.restart},
				{"messages lost", server.lose},
			} {
				t.Log(outage.name)
				answer := b.to.hold()
				b.fire(outageOrders)
				b.await("messages that wait in the queue", `SELECT FROM waybill.delivery WHERE status = 'claimed' AND taken_at IS NULL`)
				answer()
				outage.run()
				orders += outageOrders
				b.settles(orders)
			}
		})
	}
}

// queueServer is the server of a queue, with ways to make it fail.
type queueServer struct {
	proxy   *fault.Proxy // between the processes and the server
	restart func()
	lose    func() // all messages
}

func onAsynq(t *testing.T) (*testBundle, queueServer) {
	b := setup(t, long, short)
	proxy, queue := b.through(b.queue)
	b.use(queue)
	restart := func() { // also deletes all messages
		b.redis.Kill()
		b.redis.Start()
	}
	return b, queueServer{proxy, restart, restart}
}

func onRiver(t *testing.T) (*testBundle, queueServer) {
	server := services.OwnPostgres(t)
	b := setupOn(t, server.URL, long, short)
	b.use("river:")
	proxy, store := b.through(server.URL)
	b.env = append(b.env, "WAYBILL_STORE="+store)
	return b, queueServer{proxy, func() {
		server.Kill()
		server.Start()
		b.db.Reset()
	}, func() { b.truncateRiver(b.db) }}
}

func onOtherRiver(t *testing.T) (*testBundle, queueServer) {
	server := services.OwnPostgres(t)
	b := setup(t, long, short)
	proxy, queue := b.through("river+" + server.URL)
	b.use(queue)
	db, err := pgxpool.New(context.Background(), server.URL)
	b.must(err)
	t.Cleanup(db.Close)
	return b, queueServer{proxy, func() {
		server.Kill()
		server.Start()
		db.Reset()
	}, func() { b.truncateRiver(db) }}
}

func (b *testBundle) truncateRiver(db *pgxpool.Pool) {
	b.Helper()
	_, err := db.Exec(b.Context(), `TRUNCATE river_job`)
	b.must(err)
}

func onRabbitMQ(t *testing.T) (*testBundle, queueServer) {
	server := services.OwnRabbitMQ(t)
	b := setup(t, long, short)
	proxy, queue := b.through(server.URL)
	b.use(queue)
	return b, queueServer{proxy, func() {
		server.Kill()
		server.Start()
	}, func() {
		conn, err := amqp091.Dial(server.URL)
		b.must(err)
		defer conn.Close()
		channel, err := conn.Channel()
		b.must(err)
		_, err = channel.QueueDelete("waybill-default", false, false, false)
		b.must(err)
	}}
}
