package waybill_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestDefaultLeaseOnlyReplacesTheBuiltInLease(t *testing.T) {
	const short, builtIn = 80 * time.Second, 5 * time.Minute
	for _, isSetFirst := range []bool{true, false} {
		reg := waybill.NewRegistry("shop")
		if isSetFirst {
			reg.SetDefaultLease(short)
		}
		for key, options := range map[string]waybill.Options{"plain": {}, "lease": {Lease: builtIn}, "timeout": {Timeout: time.Hour}} {
			reg.Add(waybill.Receiver{Key: key, Event: "a", Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil }})
		}
		reg.Add(waybill.Receiver{Key: "tx", Event: "a", TxType: "pgx.Tx", RunTx: func(context.Context, any, *waybill.Delivery) error { return nil }})
		reg.Rename("former", "plain")
		if !isSetFirst {
			reg.SetDefaultLease(short)
		}
		for key, want := range map[string][2]time.Duration{
			"plain": {short, builtIn}, "former": {short, builtIn}, "timeout": {short, time.Hour},
			"lease": {builtIn, builtIn}, "tx": {builtIn, builtIn},
		} {
			if r := reg.Receiver(key); [2]time.Duration{r.Lease, r.Timeout} != want {
				t.Errorf("set first: %t: %s has a lease of %s and a timeout of %s, want %v", isSetFirst, key, r.Lease, r.Timeout, want)
			}
		}
	}
}

func TestDefaultLeaseWithoutAUnitIsRefused(t *testing.T) {
	reg := waybill.NewRegistry("shop")
	reg.SetDefaultLease(80)
	if err := reg.Err(); err == nil || !strings.Contains(err.Error(), "80ns is too short") {
		t.Errorf("got %v", err)
	}
}
