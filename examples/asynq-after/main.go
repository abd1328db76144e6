// Command asynq-after is a shop that sends receipts with Asynq. Each saved order has its
// receipt, and no other: see docs/from-asynq.md.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/store/postgres"
)

const typeReceipt = "email:receipt"

type receipt struct {
	Order int64
	Email string
}

func newReceiptTask(order int64, email string) *asynq.Task {
	payload, _ := json.Marshal(receipt{order, email})
	return asynq.NewTask(typeReceipt, payload, asynq.MaxRetry(10))
}

func sendReceipt(ctx context.Context, task *asynq.Task) error {
	var r receipt
	if err := json.Unmarshal(task.Payload(), &r); err != nil {
		return fmt.Errorf("decode receipt: %v: %w", err, asynq.SkipRetry)
	}
	log.Printf("receipt for order %d sent to %s", r.Order, r.Email)
	return nil
}

type shop struct {
	db    *pgxpool.Pool
	tasks *waybillasynq.Outbox
}

func (s *shop) placeOrder(ctx context.Context, email string) error {
	return pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
		var order int64
		err := tx.QueryRow(ctx, "INSERT INTO orders (email) VALUES ($1) RETURNING id", email).Scan(&order)
		if err != nil {
			return err
		}
		if _, err := s.tasks.Enqueue(ctx, tx, newReceiptTask(order, email)); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "UPDATE stock SET books = books - 1") // fails if there are none left
		return err
	})
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := s.placeOrder(r.Context(), r.FormValue("email")); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	db := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	redis := must(asynq.ParseRedisURI(os.Getenv("REDIS_URL")))
	config := asynq.Config{Concurrency: 10}
	store := must(postgres.Open(ctx, db, waybill.NewRegistry()))
	tasks := must(waybillasynq.NewOutbox(store, redis, config))
	go tasks.Run(ctx)

	go http.ListenAndServe(os.Getenv("LISTEN"), &shop{db, tasks})

	mux := asynq.NewServeMux()
	mux.HandleFunc(typeReceipt, sendReceipt)
	server := tasks.NewServer(redis, config)
	if err := server.Start(tasks.Handler(mux)); err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	server.Shutdown()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
