// Command separate is a shop on PostgreSQL and Asynq, with separate processes for the relay
// and the worker. For programs that share no declarations, see examples/services.
//
//	export DATABASE_URL=postgres://… REDIS_URL=redis://…
//	go build ./examples/separate
//	./separate migrate
//	./separate relay &
//	./separate worker &
//	./separate order ada@example.com
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/worker"
)

type OrderPlaced struct {
	ID    int64  `json:"id"`
	Email string `json:"email"`
}

func sendReceipt(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("receipt sent", "order", order.ID, "to", order.Email)
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt)

	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()
	if slices.Equal(args, []string{"migrate"}) {
		return migrate(ctx, pool)
	}
	store, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}

	switch {
	case len(args) == 2 && args[0] == "order":
		return placeOrder(ctx, pool, store, args[1])
	case len(args) == 1 && args[0] == "relay":
		return runRelay(ctx, store)
	case len(args) == 1 && args[0] == "worker":
		return runWorker(ctx, store)
	}
	return errors.New("usage: separate migrate | relay | worker | order EMAIL")
}

func migrate(ctx context.Context, pool *pgxpool.Pool) error {
	if _, err := pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, email text NOT NULL)"); err != nil {
		return err
	}
	_, err := postgres.Migrate(ctx, pool)
	return err
}

func placeOrder(ctx context.Context, pool *pgxpool.Pool, store *postgres.Store, email string) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		order := OrderPlaced{Email: email}
		if err := tx.QueryRow(ctx, "INSERT INTO orders (email) VALUES ($1) RETURNING id", email).Scan(&order.ID); err != nil {
			return err
		}
		_, err := store.Fire(ctx, tx, order)
		return err
	})
}

func runRelay(ctx context.Context, store *postgres.Store) error {
	queue, err := asynq.Open(os.Getenv("REDIS_URL"))
	if err != nil {
		return err
	}
	defer queue.Close()
	r, err := relay.New(relay.Config{Store: store, Backend: queue})
	if err != nil {
		return err
	}
	return r.Run(ctx)
}

func runWorker(ctx context.Context, store *postgres.Store) error {
	queue, err := asynq.Open(os.Getenv("REDIS_URL"))
	if err != nil {
		return err
	}
	defer queue.Close()
	w, err := worker.New(worker.Config{Store: store, Backend: queue})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}
