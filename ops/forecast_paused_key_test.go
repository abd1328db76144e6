package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
)

// The other key's backlog would be done soon, but that says nothing about the deliveries behind the pause.
func TestNoForecastWhileDeliveriesWaitBehindAKeysPause(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"operator", "destination", "nobody"} {
		t.Run(by, func(t *testing.T) {
			run := func(d *waybill.Delivery) error {
				if d.Target == "acme" && by == "destination" {
					return waybill.Defer(time.Minute)
				}
				time.Sleep(time.Second)
				return nil
			}
			flowTest(t, waybill.Flow{Ordered: true}, run, func(b *testBundle) {
				b.fireKey("acme", 116)
				b.fireKey("zeta", 60)
				if by == "operator" {
					if _, err := ops.PauseKey(b.Context(), b.Store, "crm", "acme", 0, ops.Action{By: "ann", Reason: "audit"}); err != nil {
						b.Fatal(err)
					}
				}
				b.serve(4)
				time.Sleep(45 * time.Second)
				if crm := b.crm(); (crm.DoneIn > 0) != (by == "nobody") {
					b.Errorf("%d deliveries wait, and are done in %.0f s (state %q)", crm.Waiting, crm.DoneIn, crm.State)
				}
			})
		})
	}
}
