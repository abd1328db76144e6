// Package shop has what the shop's API and its workers share. docs/backends/consumer.md explains how to run them.
package shop

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
)

// OrderPlaced is the event that the shop fires for each order.
type OrderPlaced struct {
	ID    int64  `json:"id"`
	Email string `json:"email"`
}

// Registry declares the events and receivers. Each lane has its own relay and its own queue. Each receiver has a concurrency
// below the workers' 10 slots, so that other receivers continue if its destination hangs.
func Registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	limit := &waybill.Flow{Limit: waybill.Limit{Concurrency: 4}}
	waybill.On(reg, "mail.receipt", sendReceipt, waybill.Options{Lane: "mail", Flow: limit})
	waybill.On(reg, "crm.notify", notifyCRM, waybill.Options{Lane: "crm", Flow: limit})
	return reg
}

func sendReceipt(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("receipt sent", "order", order.ID, "to", order.Email)
	return nil
}

func notifyCRM(ctx context.Context, order OrderPlaced) error {
	waybill.LoggerFrom(ctx).Info("CRM notified", "order", order.ID)
	return nil
}

// Main runs one of the shop's programs with a pool for its database, and with a context that ends at SIGINT or SIGTERM.
func Main(run func(context.Context, *pgxpool.Pool) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, os.Getenv("WAYBILL_STORE"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	if err := run(ctx, pool); err != nil {
		log.Fatal(err)
	}
}
