package waybilltest_test

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestSnoozeAndOutageWaitForAdvance(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(b *testBundle) {
		b.on("publish", func(int) error {
			return []error{waybill.Snooze(time.Hour), waybill.Unavailable(errBusy), nil}[(len(b.ran)-1)/2]
		}, waybill.Options{MaxAttempts: 1})
	}, func(b *testBundle, st store.Store, fire firer) {
		fire(orderPlaced{ID: 1})
		fire(orderPlaced{ID: 2})
		b.deliver(st, waybilltest.Delivered{Retried: 2})
		waybilltest.Advance(b.T, st, time.Hour)
		b.deliver(st, waybilltest.Delivered{Retried: 2})
		b.deliver(st, waybilltest.Delivered{})
		waybilltest.Advance(b.T, st, 5*time.Second)
		b.deliver(st, waybilltest.Delivered{Succeeded: 2})
	})
}
