// Command worker sends receipts for the orders of the command api, with which it shares no code. Start it once before
// the first order. From then on it also gets the orders that are placed while it is down.
//
//	export DATABASE_URL=postgres://…
//	go run ./examples/services/worker
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/postgres"
)

// OrderPlaced has the fields of the event that this program needs.
type OrderPlaced struct {
	Email string `json:"email"`
}

func sendReceipt(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("receipt sent", "to", order.Email)
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	reg := waybill.NewRegistry("mail")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", sendReceipt, waybill.Options{Subscribe: true, Lane: "mail"})

	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := postgres.Migrate(ctx, pool); err != nil {
		return err
	}
	store, err := postgres.Open(ctx, pool, reg)
	if err != nil {
		return err
	}
	return bridge.Run(ctx, store, local.New())
}
