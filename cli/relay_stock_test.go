package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// stockAndShop returns the installed command, and a program with a receiver in Go.
func stockAndShop(t *testing.T) (stock, shop *testBundle) {
	stock = setup(t, "")
	stock.receivers, stock.registry = "", func() *waybill.Registry { return waybill.NewRegistry("") }
	shop = new(*stock)
	shop.registry = func() *waybill.Registry {
		reg := waybill.NewRegistry("shop")
		reg.SetDefaultLease(100 * time.Second)
		reg.Add(waybill.Receiver{
			Key: "receipt", Event: "*", Options: waybill.Options{Lane: "mail"},
			Run: func(context.Context, *waybill.Delivery) error { return nil },
		})
		return reg
	}
	return stock, shop
}

func TestAStockRelaySaysWhyItCannotStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		stock, shop := stockAndShop(t)
		refuses := func(status int, args, want string) {
			stock.fails(status, []string{want}, strings.Fields("relay "+args)...)
		}
		refuses(2, "--lane mail", "no receivers are declared: set --service")
		refuses(1, "--service shop --all-lanes", "hasn't recorded any receivers: start one of its workers first")
		shop.succeeds("relay", "--once", "--lane", "mail")
		refuses(1, "--service shop", `hasn't recorded the lane "default": start one of its workers first, or use one of mail`)
		refuses(2, "--service shop --all-lanes --once", "--once and --passes need the receivers' code")
		refuses(2, "--service shop --all-lanes --backend local:", "local: needs the receivers' code")
		refuses(2, "--service shop --all-lanes --keep 1h", "remove --keep")
	})
}

func TestReplayAndSizeWithoutTheReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		stock, shop := stockAndShop(t)
		shop.fire(200)
		shop.succeeds("relay", "--once", "--lane", "mail", "--backend", "local:")
		_, stop := stock.start("relay", "--service", "shop", "--lane", "mail")
		defer stop()
		time.Sleep(time.Second)

		var report struct {
			Receivers []struct {
				Lease float64 `json:"declared_lease_seconds"`
			}
		}
		out := stock.succeeds("size", "--live", "--lane", "mail", "--json").out
		if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Receivers) != 1 || report.Receivers[0].Lease != 100 {
			t.Errorf("want the program's default lease of 100 s in %s (%v)", out, err)
		}
		if out := stock.succeeds("replay", "--reopen", "--yes", "1").out; !strings.Contains(out, "reopened: 1") {
			t.Errorf("the replay has printed %q", out)
		}
	})
}
