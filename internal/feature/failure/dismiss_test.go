package failure_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestARetryLeavesOutWhatWasNotSentAndThenDismissed(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.reg.Add(waybill.Receiver{
			Key: "parcel.ship", Event: "parcel.packed",
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: "a"}, {Name: "b"}}, nil
			},
			Run: func(context.Context, *waybill.Delivery) error { return waybill.Cancel(errors.New(stored.NotSent)) },
		})
		b.start()
		b.fire(Parcel{"first"}, Parcel{"second"}, Parcel{"third"})
		time.Sleep(10 * time.Second)
		b.wantShipments(waybill.Cancelled, 6)
		ofA, err := b.store.Deliveries(b.Context(), store.Filter{Target: "a"})
		b.must(err)
		byID, ofB := store.Filter{IDs: []int64{ofA[0].ID}}, store.Filter{Target: "b", Status: waybill.Failed}
		for _, step := range []struct {
			filter store.Filter
			want   int
		}{{byID, 1}, {byID, 0}, {ofB, 3}, {ofB, 0}} {
			if n, _, err := ops.Cancel(b.Context(), b.store, step.filter, ops.Action{Failed: true}); n != step.want || err != nil {
				b.Errorf("dismissed %d of %+v, want %d: %v", n, step.filter, step.want, err)
			}
		}
		for target, want := range map[string]int{"a": 2, "b": 0} {
			if n, _, err := ops.Retry(b.Context(), b.store, store.Filter{Target: target}, byAnn); n != want || err != nil {
				b.Errorf("retried %d for %s, want %d: %v", n, target, want, err)
			}
		}
	})
}
