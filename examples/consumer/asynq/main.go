// Command asynq is the shop's own Asynq server. It runs Waybill's deliveries beside the shop's other jobs.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"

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
	if err := shop.WithWorker(ctx, pool, consume); err != nil {
		log.Fatal(err)
	}
}

func consume(ctx context.Context, w *worker.Worker, queues []string) error {
	redis, err := asynq.ParseRedisURI(os.Getenv("WAYBILL_BACKEND"))
	if err != nil {
		return err
	}
	config := asynq.Config{Concurrency: shop.Slots, Queues: map[string]int{"default": 1}, ShutdownTimeout: 10 * time.Second}
	mux := asynq.NewServeMux()
	mux.HandleFunc("report", func(context.Context, *asynq.Task) error {
		log.Print("report written")
		return nil
	})

	// Add these lines to your own server.
	config.TaskCheckInterval = 20 * time.Millisecond // with Asynq's second, a limited receiver only gets one burst a second
	for _, queue := range queues {
		config.Queues[queue] = 1
	}
	mux.HandleFunc("waybill:deliver", func(ctx context.Context, task *asynq.Task) error {
		var message waybill.Message
		if err := json.Unmarshal(task.Payload(), &message); err != nil {
			return err
		}
		return w.Deliver(ctx, message)
	})

	server := asynq.NewServer(redis, config)
	if err := server.Start(mux); err != nil {
		return err
	}
	<-ctx.Done()
	server.Shutdown()
	return nil
}
