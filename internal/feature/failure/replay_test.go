package failure_test

import (
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAReplayLeavesOutTheFailureEventOfARetriedDelivery(t *testing.T) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, db)
		b.declareShip()
		b.open()
		stop := b.serve(b.store)
		b.fire(Parcel{"retried"}, Parcel{"dismissed"}, Parcel{"open"})
		time.Sleep(time.Second)
		stop()
		failed := b.wantShipments(waybill.Failed, 3) // the newest first
		_, _, err := ops.Retry(t.Context(), b.store, store.Filter{IDs: []int64{failed[0].ID}}, byAnn)
		b.must(err)
		stop = b.serve(b.store) // it fails again
		time.Sleep(10 * time.Second)
		stop()
		b.wantShipments(waybill.Failed, 3)
		_, _, err = ops.Retry(t.Context(), b.store, store.Filter{IDs: []int64{failed[2].ID}}, byAnn)
		b.must(err)
		_, _, err = ops.Cancel(t.Context(), b.store, store.Filter{IDs: []int64{failed[1].ID}, Status: waybill.Failed}, byAnn)
		b.must(err)

		later := setup(t, db)
		later.declareShip()
		later.declareRefund(nil)
		later.open()
		did, err := ops.ReplayAll(t.Context(), later.store, ops.ReplayRequest{Events: store.EventFilter{Name: "parcel.failed"}}, byAnn)
		if did.Added != 2 || did.Outdated != 2 || err != nil {
			t.Errorf("replayed %+v, want both failure events of the delivery that is still failed: %v", did, err)
		}
		var named store.EventFilter
		events, err := later.store.Events(t.Context(), store.EventFilter{Name: "parcel.failed"})
		b.must(err)
		for _, event := range events {
			named.IDs = append(named.IDs, event.ID)
		}
		if n, err := ops.Replay(t.Context(), later.store, "parcel.refund", named, byAnn); n != 2 || err != nil {
			t.Errorf("replayed %d failure events by their ids, want the other 2: %v", n, err)
		}
		dismissed := store.Filter{Receiver: "parcel.ship", Status: waybill.Cancelled}
		if retried, handled, err := ops.Retry(t.Context(), later.store, dismissed, byAnn); retried != 0 || handled != 1 || err != nil {
			t.Errorf("after its refund, a retry has shipped %d dismissed orders and left out %d: %v", retried, handled, err)
		}
	}, stores.Options{Shared: true})
}

func TestGoCallsLeaveOutHandledFailuresUnlessAsked(t *testing.T) {
	onEachStore(t, func(b *testBundle) {
		b.declareShip()
		b.declareRefund(nil)
		b.start()
		b.fire(Parcel{"refunded"})
		time.Sleep(15 * time.Second)
		id := b.wantRefunds(1)[0].DeliveryID
		for _, filter := range []store.Filter{{Receiver: "parcel.ship"}, {IDs: []int64{id}}} {
			if retried, handled, err := ops.Retry(b.Context(), b.store, filter, byAnn); retried != 0 || handled != 1 || err != nil {
				b.Errorf("%+v: retried %d and left out %d: %v", filter, retried, handled, err)
			}
		}
		if _, err := ops.Attempt(b.Context(), b.store, id, "", time.Minute, byAnn); !errors.As(err, new(*ops.InputError)) {
			b.Errorf("an attempt returns %v", err)
		}
		retried, handled, err := ops.Retry(b.Context(), b.store, store.Filter{Receiver: "parcel.ship"}, ops.Action{Handled: true})
		if retried != 1 || handled != 0 || err != nil {
			b.Errorf("with Handled, retried %d and left out %d: %v", retried, handled, err)
		}
	})
}
