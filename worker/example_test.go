package worker_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// OrderPlaced is the event of the example.
type OrderPlaced struct{ ID int }

// A middleware is written once for all receivers. This one prints how each run ended.
func ExampleMiddleware() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	printing := func(next func(context.Context, *waybill.Delivery) error) func(context.Context, *waybill.Delivery) error {
		return func(ctx context.Context, d *waybill.Delivery) error {
			err := next(ctx, d)
			fmt.Printf("%s, attempt %d: %v\n", d.Receiver, d.Attempt, err)
			return err // decides whether there is another attempt
		}
	}

	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "crm.sync", func(ctx context.Context, _ OrderPlaced) error {
		if waybill.DeliveryFrom(ctx).Attempt == 1 {
			return waybill.RetryAfter(time.Millisecond)
		}
		stop() // only because the example ends here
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
	err = bridge.Run(ctx, store, local.New(), bridge.Options{
		Middleware: []worker.Middleware{printing}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// crm.sync, attempt 1: retry after 1ms
	// crm.sync, attempt 2: <nil>
}
