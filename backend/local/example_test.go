package local_test

import (
	"context"
	"log"

	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/store"
)

func ExampleNew() {
	var (
		ctx context.Context // cancel it on SIGTERM
		st  store.Store     // from postgres.Open, mysql.Open or sqlite.Open
	)

	// Every replica can do this. They share the work through the database.
	if err := bridge.Run(ctx, st, local.New()); err != nil {
		log.Fatal(err)
	}
}
