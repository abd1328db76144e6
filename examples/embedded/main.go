// Command embedded is a shop in one process that needs no server. It commits an order and
// its event together, and then sends the receipt.
//
//	go run ./examples/embedded &
//	curl -d '' 'localhost:8080/orders?email=ada@example.com'
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os/signal"
	"syscall"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

type OrderPlaced struct {
	ID    int64  `json:"id"`
	Email string `json:"email"`
}

func sendReceipt(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("receipt sent", "order", order.ID, "to", order.Email)
	return nil
}

func placeOrder(ctx context.Context, store *sqlite.Store, email string) error {
	tx, err := store.DB().BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // does nothing after a commit
	order := OrderPlaced{Email: email}
	if err := tx.QueryRowContext(ctx, "INSERT INTO orders (email) VALUES (?) RETURNING id", email).Scan(&order.ID); err != nil {
		return err
	}
	if _, err := store.Fire(ctx, waybill.FromSQL(tx), order); err != nil {
		return err
	}
	return tx.Commit()
}

// run serves the shop until ctx ends, and then waits for running receivers.
func run(ctx context.Context, listener net.Listener, path string) error {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt)
	store, err := sqlite.Open(ctx, path, reg)
	if err != nil {
		return err
	}
	defer store.Close()
	if _, err := store.DB().ExecContext(ctx, "CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, email TEXT NOT NULL)"); err != nil {
		return err
	}

	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := placeOrder(r.Context(), store, r.FormValue("email")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})}
	go server.Serve(listener) // returns after Close
	defer server.Close()
	return bridge.Run(ctx, store, local.New())
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", "localhost:8080")
	if err == nil {
		err = run(ctx, listener, "shop.db")
	}
	if err != nil {
		log.Fatal(err)
	}
}
