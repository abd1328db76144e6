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

func TestDeliverEndsBatchesAsEarlyAsARelayCould(t *testing.T) {
	t.Parallel()
	declare := func(b *testBundle) {
		packed := 0
		waybill.On(b.reg, "pack", func(context.Context, orderPlaced) error { packed++; return nil })
		waybill.On(b.reg, "ship", func(context.Context, orderShipped) error {
			if packed != 2 {
				b.Errorf("the completion event ran after %d orders, and the batch has 2", packed)
			}
			return nil
		})
	}
	onBothStores(t, declare, func(b *testBundle, st store.Store, _ firer) {
		err := st.Transaction(b.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
			ids, err := in.FireAll(ctx, orderPlaced{ID: 1}, orderPlaced{ID: 2}, orderPlaced{ID: 3})
			if err == nil {
				_, err = batch.Start(ctx, st, port.TxOf(tx), orderShipped{}, ids[:2])
			}
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
		b.deliver(st, waybilltest.Delivered{Succeeded: 4})
	})
}
