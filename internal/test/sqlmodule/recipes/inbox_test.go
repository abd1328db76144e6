//go:build system || soak

package recipes_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

func receive(ctx context.Context, st store.Store, message amqp091.Delivery) error {
	if message.MessageId == "" || !json.Valid(message.Body) || !utf8.Valid(message.Body) {
		return message.Reject(false)
	}
	event := waybill.Event{Name: "order.placed", Payload: message.Body}
	_, err := st.FireAll(ctx, waybill.Envelope{Event: event, DedupeKey: message.MessageId})
	if err != nil && !errors.Is(err, waybill.ErrDuplicate) {
		return errors.Join(err, message.Reject(true))
	}
	return message.Ack(false)
}

type OrderPlaced struct{ ID int64 }

// lostAck is a consumer that loses its channel before it can acknowledge.
type lostAck struct{ *amqp091.Channel }

func (c lostAck) Ack(uint64, bool) error { return c.Close() }

func TestInboxWritesOnceAfterRedelivery(t *testing.T) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry()
		waybill.Declare[OrderPlaced](reg, "order.placed")
		waybill.OnTx(reg, "order.book", func(ctx context.Context, tx *sql.Tx, order OrderPlaced) error {
			_, err := tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO booking VALUES (%d)", order.ID))
			if err == nil && waybill.DeliveryFrom(ctx).Attempt == 1 {
				return errors.New("the first attempt fails after its write")
			}
			return err
		})
		byID := waybill.KeyOf(func(order OrderPlaced) string { return strings.TrimPrefix(fmt.Sprint(order.ID), "0") })
		waybill.On(reg, "order.log", func(context.Context, OrderPlaced) error { return nil },
			waybill.Options{Flow: &waybill.Flow{Key: byID, Ordered: true}}) // Fire refuses an order without an id
		b := setup(t, db, reg)
		must(b.db.Exec("CREATE TABLE booking (id bigint)"))
		conn := must(amqp091.Dial(services.RabbitMQ(t)))
		defer conn.Close()
		ch := must(conn.Channel())
		must(ch.QueueDeclare("rejected", true, false, false, false, nil))
		must(ch.QueueDeclare("orders", true, false, false, false,
			amqp091.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "rejected"}))
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		publish := func(id, body string) {
			check(ch.Publish("", "orders", false, false, amqp091.Publishing{MessageId: id, Body: []byte(body)}))
		}
		next := func(ch *amqp091.Channel, queue string) (message amqp091.Delivery) {
			poll.Until(t, "a message in "+queue, func() (found bool) {
				var err error
				message, found, err = ch.Get(queue, false)
				check(err)
				return found
			})
			return message
		}
		expect := func(want int) {
			t.Helper()
			b.await()
			var bookings int
			check(b.db.QueryRow("SELECT count(*) FROM booking").Scan(&bookings))
			if bookings != want {
				t.Fatalf("%d bookings, want %d", bookings, want)
			}
		}

		publish("first", `{"ID": 7}`)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 2 { // an outage also returns a redelivered message to its queue
			if receive(cancelled, b.store, next(ch, "orders")) == nil {
				t.Fatal("no error although the event was not stored")
			}
		}
		dying := must(conn.Channel())
		message := next(dying, "orders")
		message.Acknowledger = lostAck{dying}
		check(receive(t.Context(), b.store, message))
		expect(1)
		if message = next(ch, "orders"); !message.Redelivered {
			t.Fatal("the message is no redelivery")
		}
		check(receive(t.Context(), b.store, message))
		expect(1)

		for id, body := range map[string]string{"": `{"ID": 8}`, "no-json": "<order/>", "no-utf8": "\"\xff\""} {
			publish(id, body)
			check(receive(t.Context(), b.store, next(ch, "orders")))
			if got := next(ch, "rejected").MessageId; got != id {
				t.Fatalf("rejected %q, want %q", got, id)
			}
		}
		// A store that works does not prove that the message is at fault: an outage can just have ended.
		for id, body := range map[string]string{"line\nbreak": `{"ID": 8}`, "no-key": `{}`} {
			publish(id, body)
			for range 2 {
				if receive(t.Context(), b.store, next(ch, "orders")) == nil {
					t.Fatalf("no error for the message %q", id)
				}
			}
			check(next(ch, "orders").Ack(false))
		}
		expect(1)

		publish("second", `{"ID": 7}`) // control: the same body with another id
		check(receive(t.Context(), b.store, next(ch, "orders")))
		expect(2)
	}, shared)
}
