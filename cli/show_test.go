package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

func TestShowEventWithManyDeliveries(t *testing.T) {
	t.Parallel()
	b := setup(t, "")
	b.receivers = ""
	b.registry = func() *waybill.Registry {
		reg := waybill.NewRegistry()
		reg.Add(waybill.Receiver{
			Key: "hooks", Event: "order.placed", Options: waybill.Options{MaxAttempts: 1},
			Targets: func(context.Context, *waybill.Event) (targets []waybill.Target, _ error) {
				for i := range 300 {
					targets = append(targets, waybill.Target{Name: fmt.Sprint("shop-", i)})
				}
				return targets, nil
			},
			Run: func(_ context.Context, d *waybill.Delivery) error {
				if d.Target == "shop-0" {
					return fmt.Errorf("no such shop")
				}
				return nil
			},
		})
		return reg
	}
	b.succeeds("fire", "order.placed", "--payload", `{"id":7}`)
	b.succeeds("relay", "--once", "--backend", "local:")
	for _, args := range [][]string{{"show", "event", "1"}, {"show", "--payload", "id=7"}} {
		out := b.succeeds(args...).out
		if !strings.Contains(out, "no such shop") || !strings.HasSuffix(out, "\n300 deliveries: 1 failed, 299 succeeded\n") {
			t.Errorf("%v prints:\n%s", args, out)
		}
	}
}
