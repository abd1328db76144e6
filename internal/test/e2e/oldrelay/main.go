// Command oldrelay fires the keys of TestKeysFireOnceThroughKillsAndEdits, and is built with an earlier release.
package main

import (
	"context"
	"os"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
)

type posting struct {
	Account string
	N       int
}

func main() {
	reg := waybill.NewRegistry()
	waybill.Declare[posting](reg, "account.posted")
	waybill.On(reg, "report", func(context.Context, posting) error { panic("only the other processes have workers") })
	reg.Add(waybill.Receiver{
		Key: "idle", Event: "never", Options: waybill.Options{Lane: "idle"},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	waybill.EveryKey(reg, "report", func(key string, at time.Time) (posting, error) {
		return posting{Account: key, N: int(at.Unix() / 60)}, nil
	})
	os.Exit(cli.Main(reg))
}
