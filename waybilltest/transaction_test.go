package waybilltest_test

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestTheStoreOfATestRefusesWhatProductionRefuses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg, pool := waybill.NewRegistry("shop"), services.Pool(t, services.Postgres(t))
		waybill.Declare[reading](reg, "reading")
		other := waybill.Event{Name: "other", Payload: []byte("1")}
		waybill.On(reg, "plain", func(ctx context.Context, _ reading) error {
			if waybill.TxFrom(ctx) != nil {
				t.Error("a plain receiver has a transaction")
			}
			_, err := postgres.StoreFrom(ctx).FireNow(ctx, other)
			return err
		})
		st, tx := waybilltest.Postgres(t, pool, reg)
		ctx := waybill.WithTx(t.Context(), tx)
		if _, err := st.FireNow(ctx, reading(1)); err != nil {
			t.Fatal(err)
		}
		if got := waybilltest.Deliver(t, st); got.Succeeded != 1 {
			t.Errorf("got %+v", got)
		}
		err := postgres.NewDB(pool).InTx(ctx, func(ctx context.Context) error {
			_, err := st.FireNow(ctx, other)
			return err
		})
		if err == nil {
			t.Error("FireNow has succeeded inside InTx")
		}
	})
}
