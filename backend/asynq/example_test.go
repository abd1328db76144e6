package asynq_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store/sqlite"
)

type OrderPlaced struct {
	ID int `json:"id"`
}

func ExampleOpen() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	redis, err := miniredis.Run() // stands in for your Redis
	if err != nil {
		log.Fatal(err)
	}
	defer redis.Close()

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

	queue, err := asynq.Open("redis://" + redis.Addr())
	if err != nil {
		log.Fatal(err)
	}
	defer queue.Close()
	if _, err := store.FireNow(ctx, OrderPlaced{ID: 7}); err != nil {
		log.Fatal(err)
	}
	if err := bridge.Run(ctx, store, queue, bridge.Options{Logger: slog.New(slog.DiscardHandler)}); err != nil {
		log.Fatal(err)
	}
	// Output: receipt for order 7
}
