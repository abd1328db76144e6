package waybilltest_test

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestDeliverEndsBatches(t *testing.T) {
	t.Parallel()
	declare := func(b *testBundle) {
		b.on("pack", succeed)
		waybill.On(b.reg, "ship", func(context.Context, orderShipped) error { return nil })
	}
	onBothStores(t, declare, func(b *testBundle, st store.Store, _ firer) {
		err := st.Transaction(b.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
			ids, err := in.FireAll(ctx, orderPlaced{ID: 1}, orderPlaced{ID: 2})
			if err == nil {
				_, err = batch.Start(ctx, st, port.TxOf(tx), orderShipped{}, ids)
			}
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
		b.deliver(st, waybilltest.Delivered{Succeeded: 3})
	})
}
