package postgres

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/store"
)

// A delivery moves between two tables when it settles and when it is sent again. A read at
// that moment must find it once.
func TestAMovingDeliveryIsFoundOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const reads = 300
		b := setup(t, 3)
		b.fire(1)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		moved := make(chan error, 1)
		go func() {
			for ctx.Err() == nil {
				if _, _, err := b.store.Cancel(t.Context(), store.Filter{Receiver: "mail"}); err != nil {
					moved <- err
					return
				}
				if _, err := b.store.Retry(t.Context(), store.Filter{Receiver: "mail", Status: waybill.Cancelled}); err != nil {
					moved <- err
					return
				}
			}
			moved <- nil
		}()
		for range reads {
			found, err := b.store.Deliveries(t.Context(), store.Filter{Receiver: "mail"})
			if err != nil || len(found) != 1 {
				t.Errorf("found %d deliveries, want 1: %v", len(found), err)
				break
			}
			matching, err := b.store.Matching(t.Context(), store.CountRequest{Filter: store.Filter{Receiver: "mail"}})
			if err != nil || matching != 1 {
				t.Errorf("%d deliveries match, want 1: %v", matching, err)
				break
			}
		}
		stop()
		if err := <-moved; err != nil {
			t.Error(err)
		}
	})
}
