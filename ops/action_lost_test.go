package ops_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestRetryFreesOnlyTheRunsOfAKilledWorker(t *testing.T) {
	var started atomic.Int64
	run := func(*waybill.Delivery) error {
		started.Add(1)
		time.Sleep(2 * time.Minute)
		return nil
	}
	plainTest(t, run, func(b *testBundle) {
		free := func(want int, dryRun bool) {
			b.Helper()
			if n, err := ops.Retry(b.Context(), b.Store, store.Filter{}, ops.Action{Lost: true, DryRun: dryRun}); n != want || err != nil {
				b.Errorf("freed %d, want %d: %v", n, want, err)
			}
		}
		b.fireKey("acme", 3)
		b.take("killed:7:aa")
		b.serve(4)
		b.fireKey("acme", 1)
		time.Sleep(20 * time.Second)
		free(0, false)
		time.Sleep(20 * time.Second)
		free(3, true)
		time.Sleep(15 * time.Second)
		equal(b, "runs before", started.Load(), int64(1))

		free(3, false)
		free(0, false)
		equal(b, "problems", b.problems(), "")
		time.Sleep(15 * time.Second)
		equal(b, "runs after", started.Load(), int64(4))
		time.Sleep(3 * time.Minute)
		equal(b, "succeeded", b.count(store.Filter{Status: waybill.Succeeded}), 4)
		equal(b, "runs in all", started.Load(), int64(4))
		equal(b, "records", len(b.recorded()), 1)
	})
}
