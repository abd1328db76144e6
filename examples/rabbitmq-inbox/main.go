// Command rabbitmq-inbox is a whole service. It books each payment in the RabbitMQ queue "payments" once, in the order of
// its account, and confirms it in the queue "booked". Declare those queues, set DATABASE_URL and RABBITMQ_URL, run
// "bridge migrate", and create the table bookings (payment bigint, cents bigint).
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type Payment struct {
	ID      int64  `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

// InstantPayment has its own event, so that it doesn't wait behind a backlog of the others.
type InstantPayment Payment

func toEvent(message amqp091.Delivery) (any, error) {
	var payment Payment
	if err := json.Unmarshal(message.Body, &payment); err != nil {
		return nil, err
	}
	if payment.ID == 0 { // null and {} are valid JSON
		return nil, errors.New("the payment doesn't have an id")
	}
	if message.Priority > 0 {
		return InstantPayment(payment), nil
	}
	return payment, nil
}

// book commits the row, the message and the delivery's success together.
func book(ctx context.Context, tx pgx.Tx, payment Payment) error {
	if _, err := tx.Exec(ctx, "INSERT INTO bookings (payment, cents) VALUES ($1, $2)", payment.ID, payment.Cents); err != nil {
		return err
	}
	booked := amqp091.Publishing{Body: fmt.Appendf(nil, `{"id": %d}`, payment.ID)}
	return waybillamqp.OutboxFrom(ctx).PublishWithContext(ctx, "", "booked", false, false, booked)
}

func newRegistry() *waybill.Registry {
	reg := waybill.NewRegistry("ledger")
	waybill.Declare[Payment](reg, "payment.made")
	waybill.Declare[InstantPayment](reg, "payment.made-instantly")
	byAccount := &waybill.Flow{Key: waybill.KeyOf(func(p Payment) string { return p.Account }), Ordered: true}
	waybill.OnTx(reg, "payment.book", book, waybill.Options{Flow: byAccount})
	waybill.OnTx(reg, "payment.book-instantly", func(ctx context.Context, tx pgx.Tx, p InstantPayment) error {
		return book(ctx, tx, Payment(p))
	}, waybill.Options{Lane: "urgent"})
	return reg
}

func serve(ctx context.Context, st store.Store, url string) error {
	inbox, err := waybillamqp.NewInbox(st, url, "payments", toEvent)
	if err != nil {
		return err
	}
	outbox, err := waybillamqp.NewOutbox(st, url)
	if err != nil {
		return err
	}
	return bridge.Run(ctx, st, local.New(), bridge.Options{
		Inboxes:  []bridge.Inbox{inbox},
		Outboxes: []bridge.Outbox{outbox},
	})
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	st, err := postgres.NewFromURL(os.Getenv("DATABASE_URL"), newRegistry())
	if err != nil {
		log.Fatal(err)
	}
	defer st.Close()
	if err := serve(ctx, st, os.Getenv("RABBITMQ_URL")); err != nil {
		log.Fatal(err)
	}
}
