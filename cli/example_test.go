package cli_test

import (
	"context"
	"log"
	"os"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
)

// This program has all the commands of bridge, such as migrate, run and status, and they know its Go receivers.
func ExampleMain() {
	type OrderPlaced struct{ ID int64 }
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "mail.receipt", func(_ context.Context, order OrderPlaced) error {
		log.Print("receipt for order ", order.ID)
		return nil
	})
	os.Exit(cli.Main(reg))
}
