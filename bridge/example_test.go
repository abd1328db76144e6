package bridge_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

// Run delivers until its context ends. A program usually starts it in a goroutine, alongside its HTTP server.
func ExampleRun() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	type OrderPlaced struct{ ID int }
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, order OrderPlaced) error {
		defer stop() // only because the example ends here
		fmt.Println("receipt for order", order.ID)
		return nil
	})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	if _, err := store.FireNow(ctx, OrderPlaced{ID: 7}); err != nil {
		log.Fatal(err)
	}

	// For Asynq, River or RabbitMQ, pass the result of that package's Open instead of local.New().
	if err := bridge.Run(ctx, store, local.New(), bridge.Options{Slots: 20}); err != nil {
		log.Fatal(err)
	}
	// Output: receipt for order 7
}
