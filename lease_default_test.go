package waybill_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestDefaultLeaseChangesNoOtherLeaseAndNoTimeout(t *testing.T) {
	const long = 5 * time.Minute
	for _, c := range []struct{ before, after, want time.Duration }{
		{want: 80 * time.Second}, {before: time.Minute, want: time.Minute}, {after: long, want: long},
	} {
		reg := waybill.NewRegistry("shop")
		if c.before > 0 {
			reg.SetDefaultLease(c.before)
		}
		for key, options := range map[string]waybill.Options{"plain": {}, "lease": {Lease: long}, "timeout": {Timeout: time.Hour}} {
			reg.Add(waybill.Receiver{Key: key, Event: "a", Options: options, Run: func(context.Context, *waybill.Delivery) error { return nil }})
		}
		reg.Add(waybill.Receiver{Key: "tx", Event: "a", TxType: "pgx.Tx", RunTx: func(context.Context, any, *waybill.Delivery) error { return nil }})
		reg.Rename("former", "plain")
		if c.after > 0 {
			reg.SetDefaultLease(c.after)
		}
		for key, want := range map[string][2]time.Duration{
			"plain": {c.want, long}, "former": {c.want, long}, "timeout": {c.want, time.Hour},
			"lease": {long, long}, "tx": {long, long},
		} {
			if r := reg.Receiver(key); [2]time.Duration{r.Lease, r.Timeout} != want {
				t.Errorf("%+v: %s has a lease of %s and a timeout of %s, want %v", c, key, r.Lease, r.Timeout, want)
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
