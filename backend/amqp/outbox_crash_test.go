package amqp_test

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/store/postgres"
)

// shopVariable makes TestMain run the shop, with the URLs of the database and of RabbitMQ.
const shopVariable = "WAYBILL_AMQP_TEST_SHOP"

// runShop places orders until the process is killed. Each order is a row and a message, or
// neither.
func runShop(urls []string) {
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, urls[0])
	must(err)
	st, err := postgres.Open(ctx, pool, waybill.NewRegistry("shop"))
	must(err)
	outbox, err := amqp.NewOutbox(st, urls[1])
	must(err)
	go outbox.Run(ctx)
	undone := errors.New("rolled back")
	for range 4 {
		go func() {
			for {
				if err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
					var id string
					if err := tx.QueryRow(ctx, "INSERT INTO orders DEFAULT VALUES RETURNING id::text").Scan(&id); err != nil {
						return err
					}
					err := outbox.Publish(ctx, tx, exchange, "placed", true, false, amqp091.Publishing{Body: []byte(id)})
					if err == nil && rand.N(4) == 0 {
						return undone
					}
					return err
				}); !errors.Is(err, undone) {
					must(err)
				}
			}
		}()
	}
	select {}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
