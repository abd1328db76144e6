// Command api places an order and fires its event. It declares no receiver: see the command worker next to it.
//
//	export DATABASE_URL=postgres://…
//	go run ./examples/services/api ada@example.com
package main

import (
	"context"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/postgres"
)

type OrderPlaced struct {
	ID    int64  `json:"id"`
	Email string `json:"email"`
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: api EMAIL")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, email string) error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")

	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()
	store, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	const table = "CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, email text NOT NULL)"
	if _, err := pool.Exec(ctx, table); err != nil {
		return err
	}

	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		order := OrderPlaced{Email: email}
		const insert = "INSERT INTO orders (email) VALUES ($1) RETURNING id"
		if err := tx.QueryRow(ctx, insert, email).Scan(&order.ID); err != nil {
			return err
		}
		_, err := store.Fire(ctx, tx, order)
		return err
	})
}
