//go:build system || soak

package asynqtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/waybilltest"
)

func TestOnlyTheDeferredTaskWaitsForAdvance(t *testing.T) {
	onAllStores(t, func(b *testBundle) {
		limited := true
		b.mux.HandleFunc("mail", func(context.Context, *asynq.Task) error { return nil })
		b.mux.HandleFunc("sms", func(context.Context, *asynq.Task) error {
			if limited {
				return waybill.Defer(time.Minute)
			}
			return nil
		})
		b.enqueue("sms", asynq.MaxRetry(0))
		b.deliverAfter(0, waybilltest.Delivered{Retried: 1})
		limited = false
		b.enqueue("sms")
		b.enqueue("mail")
		b.deliverAfter(0, waybilltest.Delivered{Succeeded: 2})
		b.deliverAfter(2*time.Minute, waybilltest.Delivered{Succeeded: 1})
	})
}
