//go:build system || soak

package asynq_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/backend/backendtest"
)

func TestCloseWhileConsuming(t *testing.T) {
	t.Parallel()
	for range 2 {
		b, err := asynq.Open("redis://" + startMiniredis(t).Addr() + "?dial_timeout=1m&read_timeout=1m")
		if err != nil {
			t.Fatal(err)
		}
		var arrived arrivals
		stop := backendtest.Consume(t, b, "mail", 8, arrived.handle)
		enqueue(t, b, "mail", messages(1, 20))
		arrived.await(t, 1)
		if err := b.Close(); err == nil {
			t.Error("Close returned no error while Consume was running")
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}
