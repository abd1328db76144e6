package read

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

// The key's row can be gone by the time that the status asks for its name, as it is in this empty store.
func TestWaitingInOrderWithoutTheNameOfAKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		flows := flowrows.TableOf(sqlitetest.Memory(t, waybill.NewRegistry("shop")))
		for _, c := range []struct {
			deliveries, keys int64
			keyed            bool
			want             string
		}{
			{1, 1, true, "an earlier one with the same key"},
			{5, 3, true, "earlier deliveries with the same key"},
			{5, 1, false, "earlier deliveries"},
		} {
			r := &Receiver{
				Key: "ledger", Waits: Waits{Reason: flow.Order, Limited: c.deliveries},
				Flow: &flow.State{Rules: flow.Rules{Keyed: c.keyed}, Keys: map[flow.Reason]int64{flow.Order: c.keys}},
			}
			if got, err := r.limitText(t.Context(), flows, flow.Order, false); got != c.want || err != nil {
				t.Errorf("%+v: they wait for %q, %v", c, got, err)
			}
		}
	})
}
