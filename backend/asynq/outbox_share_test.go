package asynq_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/poll"
)

func TestTwoHangingKeysLeaveASlotOfTheServer(t *testing.T) {
	t.Parallel()
	b := setupOutbox(t)
	b.config.Concurrency = 10
	b.must(b.openWith(b.store, map[string]waybill.Flow{b.queue: {}}))
	var hanging, healthy atomic.Int64
	end := make(chan struct{})
	defer close(end)
	b.handler = hibiken.HandlerFunc(func(_ context.Context, task *hibiken.Task) error {
		if task.Type() == "healthy" {
			healthy.Add(1)
			return nil
		}
		hanging.Add(1)
		<-end
		return nil
	})
	b.start()
	for i := range 20 {
		b.enqueue(hibiken.NewTask("hangs", nil), asynq.Key(fmt.Sprint("hangs", i%2)))
	}
	poll.Until(t, "9 tasks hang", func() bool { return hanging.Load() >= 9 })
	for i := range 20 {
		b.enqueue(hibiken.NewTask("healthy", nil), asynq.Key(fmt.Sprint("healthy", i)))
	}
	poll.Until(t, "the healthy keys have run", func() bool { return healthy.Load() == 20 })
}
