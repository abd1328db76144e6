// Command river is the shop's own River client. It runs Waybill's receivers beside the shop's other jobs.
package main

import (
	"context"
	"log"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	waybillriver "github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

func main() { shop.Main(run) }

type reportArgs struct{}

func (reportArgs) Kind() string { return "report" }

func run(ctx context.Context, pool *pgxpool.Pool) error {
	config := &river.Config{Queues: map[string]river.QueueConfig{"default": {MaxWorkers: 10}}, Workers: river.NewWorkers()}
	river.AddWorker(config.Workers, river.WorkFunc(func(context.Context, *river.Job[reportArgs]) error {
		log.Print("report written")
		return nil
	}))

	// These lines replace river.NewClient, and the client's Start and Stop.
	st, err := postgres.Open(ctx, pool, shop.Registry())
	if err != nil {
		return err
	}
	_, work, err := waybillriver.NewClient(riverpgxv5.New(pool), config, worker.Config{Store: st})
	if err != nil {
		return err
	}
	return work(ctx)
}
