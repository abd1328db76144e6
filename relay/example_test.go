package relay_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store/sqlite"
	"github.com/waybill-go/waybill/worker"
)

// A relay moves the due deliveries of one lane to a queue. With Asynq, River or RabbitMQ, the worker can be in another
// process.
func ExampleNew() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()

	type OrderPlaced struct{ ID int }
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, order OrderPlaced) error {
		defer stop() // only because the example ends here
		fmt.Println("receipt for order", order.ID)
		return nil
	}, waybill.Options{Lane: "mail"})
	store, err := sqlite.Open(ctx, ":memory:", reg)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	if _, err := store.FireNow(ctx, OrderPlaced{ID: 7}); err != nil {
		log.Fatal(err)
	}

	queue := local.New()
	mailRelay, err := relay.New(relay.Config{Store: store, Backend: queue, Lane: "mail"})
	if err != nil {
		log.Fatal(err)
	}
	mailWorker, err := worker.New(worker.Config{Store: store, Backend: queue, Lanes: []string{"mail"}})
	if err != nil {
		log.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- mailRelay.Run(ctx) }()
	go func() { ended <- mailWorker.Run(ctx) }()
	for range 2 {
		if err := <-ended; err != nil {
			log.Fatal(err)
		}
	}
	// Output: receipt for order 7
}
