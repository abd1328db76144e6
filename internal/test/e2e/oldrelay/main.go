// Command oldrelay fires the keys of TestKeysFireOnceThroughKillsAndEdits, and is built with the last release.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/relay"
)

type posting struct {
	Account string
	N       int
}

func main() {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[posting](reg, "account.posted")
	waybill.On(reg, "report", func(context.Context, posting) error { panic("only the other processes have workers") })
	reg.Add(waybill.Receiver{
		Key: "idle", Event: "never", Options: waybill.Options{Lane: "idle"},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	waybill.EveryKey(reg, "report", func(key string, at time.Time) (posting, error) {
		return posting{Account: key, N: int(at.Unix() / 60)}, nil
	})
	ctx := context.Background()
	st, _, err := wire.OpenStore(ctx, wire.StoreOptions{URL: os.Getenv("WAYBILL_STORE"), Registry: reg, Conns: 5})
	if err != nil {
		log.Fatal(err)
	}
	r, err := relay.New(relay.Config{Store: st, Backend: local.New(), Lane: "idle"})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(r.Run(ctx))
}
