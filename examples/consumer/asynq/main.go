// Command asynq is the shop's own Asynq server. It runs Waybill's receivers beside the shop's other tasks.
package main

import (
	"context"
	"log"
	"os"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"

	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

func main() { shop.Main(run) }

func run(ctx context.Context, pool *pgxpool.Pool) error {
	redis, err := asynq.ParseRedisURI(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	config := asynq.Config{Concurrency: 10}
	mux := asynq.NewServeMux()
	mux.HandleFunc("report", func(context.Context, *asynq.Task) error {
		log.Print("report written")
		return nil
	})

	// These lines replace asynq.NewServer(redis, config).Run(mux).
	st, err := postgres.Open(ctx, pool, shop.Registry())
	if err != nil {
		return err
	}
	return waybillasynq.RunServer(ctx, redis, config, mux, worker.Config{Store: st})
}
