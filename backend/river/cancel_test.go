package river_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	riverqueue "github.com/riverqueue/river"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestJobCancelCancelsADelivery(t *testing.T) {
	t.Parallel()
	cancel := riverqueue.JobCancel(errors.New("not needed"))
	for name, err := range map[string]error{
		"plain": cancel, "wrapped": fmt.Errorf("sync: %w", cancel), "joined": errors.Join(errors.New("other"), cancel),
	} {
		bubble.Run(t, name, func(t *testing.T) {
			reg := waybill.NewRegistry("shop")
			reg.Add(waybill.Receiver{Key: "sync", Event: "placed", Run: func(context.Context, *waybill.Delivery) error { return err }})
			st := waybilltest.SQLite(t, reg)
			if _, err := st.FireNow(t.Context(), waybill.Event{Name: "placed", Payload: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
			waybilltest.Deliver(t, st)
			if rows, err := st.Deliveries(t.Context(), store.Filter{Status: waybill.Cancelled}); len(rows) != 1 {
				t.Errorf("%d deliveries are cancelled: %v", len(rows), err)
			}
		})
	}
}
