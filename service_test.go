package waybill_test

import (
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestOnlyARegistryWithWorkNeedsAService(t *testing.T) {
	for name, declare := range map[string]func(*waybill.Registry){
		"receiver": func(reg *waybill.Registry) { waybill.On(reg, "mail", ignore) },
		"schedule": func(reg *waybill.Registry) {
			waybill.Every(reg, "nightly", "@daily", func(time.Time) orderPlaced { return orderPlaced{} })
		},
		"schedule with keys": func(reg *waybill.Registry) {
			waybill.EveryKey(reg, "nightly", func(string, time.Time) (orderPlaced, error) { return orderPlaced{}, nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			reg := waybill.NewRegistry("")
			waybill.Declare[orderPlaced](reg, "order.placed")
			if got := plan(t.Context(), t, reg, orderPlaced{}).Service; got != "" || reg.Err() != nil {
				t.Errorf("without work, the service is %q, and the error %v", got, reg.Err())
			}
			declare(reg)
			wantError(t, reg.Err(), "no service", `NewRegistry("shop")`)
		})
	}
}

func TestNamesOfServices(t *testing.T) {
	for _, name := range []string{"shop", "7", "shop-eu_2", strings.Repeat("a", 100)} {
		if reg := waybill.NewRegistry(name); reg.Err() != nil || reg.Service() != name {
			t.Errorf("%q: the service is %q, and the error %v", name, reg.Service(), reg.Err())
		}
	}
	for _, name := range []string{"Shop", " shop", "shop\n", "my shop", "shop.eu", "-shop", "shop--eu", "café", strings.Repeat("a", 101)} {
		wantError(t, waybill.NewRegistry(name).Err(), "service", "at most 100 lower-case letters")
	}
}

func TestRegistryHasOneService(t *testing.T) {
	reg := waybill.NewRegistry("")
	reg.SetService("shop")
	reg.SetService("shop")
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	reg.SetService("billing")
	wantError(t, reg.Err(), `"billing"`, `already the service "shop"`)
	if got := reg.Service(); got != "shop" {
		t.Errorf("the service is %q", got)
	}
}
