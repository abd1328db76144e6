// Command rabbitmq is the shop's worker on RabbitMQ. It has its own connections and queues, so any consumers that the
// program already has can stay as they are.
package main

import (
	"context"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

func main() { shop.Main(run) }

func run(ctx context.Context, pool *pgxpool.Pool) error {
	st, err := postgres.Open(ctx, pool, shop.Registry())
	if err != nil {
		return err
	}
	queue, err := amqp.Open(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	defer queue.Close()
	return worker.Run(ctx, worker.Config{Store: st, Backend: queue})
}
