// Command river is the shop's own River client. It runs Waybill's deliveries beside the shop's other jobs.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/worker"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, os.Getenv("WAYBILL_STORE"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	consume := func(ctx context.Context, w *worker.Worker, queues []string) error {
		return runClient(ctx, pool, w, queues)
	}
	if err := shop.WithWorker(ctx, pool, consume); err != nil {
		log.Fatal(err)
	}
}

type reportArgs struct{}

func (reportArgs) Kind() string { return "report" }

type deliveryArgs struct{ waybill.Message }

func (deliveryArgs) Kind() string { return "waybill.delivery" }

func runClient(ctx context.Context, pool *pgxpool.Pool, w *worker.Worker, queues []string) error {
	config := &river.Config{Queues: map[string]river.QueueConfig{"default": {MaxWorkers: 10}}, Workers: river.NewWorkers()}
	river.AddWorker(config.Workers, river.WorkFunc(func(context.Context, *river.Job[reportArgs]) error {
		log.Print("report written")
		return nil
	}))

	// Add these lines to your own client.
	for _, queue := range queues {
		config.Queues[queue] = river.QueueConfig{MaxWorkers: shop.Slots}
	}
	river.AddWorker(config.Workers, river.WorkFunc(func(ctx context.Context, job *river.Job[deliveryArgs]) error {
		return w.Deliver(ctx, job.Args.Message)
	}))

	client, err := river.NewClient(riverpgxv5.New(pool), config)
	if err != nil {
		return err
	}
	lasting := context.WithoutCancel(ctx) // otherwise, cancelling ctx would cancel your own jobs
	if err := client.Start(lasting); err != nil {
		return err
	}
	<-ctx.Done()
	return client.Stop(lasting)
}
