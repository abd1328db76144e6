package waybilltest_test

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestDeliverFiresFailureEvents(t *testing.T) {
	t.Parallel()
	type shipFailed struct{ waybill.Failure }
	onBothStores(t, func(b *testBundle) {
		waybill.Declare[shipFailed](b.reg, "ship.failed")
		b.on("ship", fail, waybill.Options{MaxAttempts: 1, OnFailure: "ship.failed"})
		waybill.On(b.reg, "refund", func(context.Context, shipFailed) error { return nil })
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 7})
		b.deliver(st, waybilltest.Delivered{Failed: 1, Succeeded: 1})
		if fired := waybilltest.Fired[shipFailed](b.T, st); len(fired) != 1 || string(fired[0].EventPayload) != `{"id":7}` {
			b.Errorf("got the failure events %+v", fired)
		}
	})
}
