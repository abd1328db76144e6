// Command rabbitmq-inbox books each order in the RabbitMQ queue "orders" exactly once. Declare that queue, create the
// table bookings (order_id bigint, cents bigint), and set DATABASE_URL and RABBITMQ_URL.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	waybillamqp "github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

type OrderPlaced struct {
	ID    int64 `json:"id"`
	Cents int64 `json:"cents"`
}

// bookings is a repository. Its DB joins the transaction of the receiver that calls it.
type bookings struct{ db *postgres.DB }

func (b bookings) add(ctx context.Context, order OrderPlaced) error {
	_, err := b.db.Exec(ctx, "INSERT INTO bookings (order_id, cents) VALUES ($1, $2)", order.ID, order.Cents)
	return err
}

func toEvent(message amqp091.Delivery) (any, error) {
	var order OrderPlaced
	if err := json.Unmarshal(message.Body, &order); err != nil {
		return nil, err
	}
	if order.ID == 0 { // null and {} are valid JSON
		return nil, errors.New("the order doesn't have an id")
	}
	return order, nil
}

func consume(ctx context.Context, st store.Store) error {
	inbox, err := waybillamqp.NewInbox(st, os.Getenv("RABBITMQ_URL"), "orders", toEvent)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() { stopped <- inbox.Run(ctx) }()
	err = bridge.Run(ctx, st, local.New())
	stop()
	return errors.Join(err, <-stopped)
}

func run(ctx context.Context) error {
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	config.MaxConns = 14 // each of the worker's 10 slots needs one for its transaction
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := postgres.Migrate(ctx, pool); err != nil {
		return err
	}

	repository := bookings{postgres.NewDB(pool)}
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.OnTx(reg, "order.book", func(ctx context.Context, _ pgx.Tx, order OrderPlaced) error {
		return repository.add(ctx, order)
	}, waybill.Options{Lease: 30 * time.Second})
	st, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	return consume(ctx, st)
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}
