//go:build soak

package asynq_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Asynq's own server ends a handler after 30 s without Redis. Here it must go on, and no other handler may start.
func TestOutageOfMoreThan30Seconds(t *testing.T) {
	t.Parallel()
	server := services.OwnRedis(t)
	proxy, through := proxied(t, server.URL)
	b := open(t, connect(t, through), quiet())
	enqueue(t, b, "mail", messages(1, 3))
	var running, most, handled atomic.Int64
	finish := make(chan struct{})
	stop := backendtest.Consume(t, b, "mail", 1, func(ctx context.Context, message waybill.Message) error {
		most.Store(max(most.Load(), running.Add(1)))
		defer running.Add(-1)
		<-finish
		if ctx.Err() != nil {
			t.Errorf("the outage ended the context of delivery %d: %v", message.DeliveryID, ctx.Err())
		}
		handled.Add(1)
		return nil
	})
	poll.Until(t, "the first handler runs", func() bool { return running.Load() == 1 })
	proxy.Cut()
	time.Sleep(40 * time.Second)
	proxy.Restore()
	close(finish)
	poll.Until(t, "all messages are handled", func() bool { return handled.Load() == 3 })
	if err := stop(); err != nil {
		t.Error(err)
	}
	if most.Load() != 1 {
		t.Errorf("%d handlers ran at the same time, want 1", most.Load())
	}
}
