package ops_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// private hides the store from reflection, as a type with a named field and its own methods does.
type (
	private = store.Store
	wrapped struct{ private }
)

func TestWrappedStoreShowsLimitsAndBlockedKeys(t *testing.T) {
	flowTest(t, waybill.Flow{Ordered: true}, failsOne(1, errRefused), func(b *testBundle) {
		b.serve(2)
		b.fireKey("acme", 3)
		time.Sleep(time.Minute)
		want := b.status()
		got, err := ops.Status(b.Context(), wrapped{b.Store}, nil)
		if err != nil {
			b.Fatal(err)
		}
		equal(b, "blocked deliveries", want.Receivers[0].Waits.Blocked, int64(2))
		equal(b, "waits", got.Receivers[0].Waits, want.Receivers[0].Waits)
		equal(b, "problems", got.Problems, want.Problems)
	})
}
