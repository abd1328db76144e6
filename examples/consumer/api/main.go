// Command api saves the shop's orders, and fires an event for each. It doesn't connect to the queue.
package main

import (
	"cmp"
	"context"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
	"github.com/waybill-go/waybill/store/postgres"
)

func main() { shop.Main(run) }

func run(ctx context.Context, pool *pgxpool.Pool) error {
	st, err := postgres.Open(ctx, pool, shop.Registry())
	if err != nil {
		return err
	}
	_, err = pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, email text NOT NULL)")
	if err != nil {
		return err
	}
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		if err := placeOrder(r.Context(), pool, st, r.FormValue("email")); err != nil {
			log.Printf("place an order: %v", err)
			http.Error(w, "please try again", http.StatusInternalServerError)
		}
	})
	return serve(ctx)
}

// placeOrder saves the order and fires its event in one transaction.
func placeOrder(ctx context.Context, pool *pgxpool.Pool, st *postgres.Store, email string) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		order := shop.OrderPlaced{Email: email}
		if err := tx.QueryRow(ctx, "INSERT INTO orders (email) VALUES ($1) RETURNING id", email).Scan(&order.ID); err != nil {
			return err
		}
		_, err := st.Fire(ctx, tx, order)
		return err
	})
}

func serve(ctx context.Context) error {
	listener, err := net.Listen("tcp", cmp.Or(os.Getenv("SHOP_ADDR"), "localhost:8080"))
	if err != nil {
		return err
	}
	log.Print("listening on ", listener.Addr())
	var server http.Server
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.WithoutCancel(ctx))
	}
}
