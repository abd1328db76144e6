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

// After 30 s without Redis, the lease of a running task has expired. The handler
// must go on, and no other handler may start.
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
	time.Sleep(40 * time.Second) // Asynq's lease is 30 s long and was extended up to 5 s ago
	proxy.Restore()
	direct := connect(t, server.URL)
	poll.Until(t, "the lease is extended again", func() bool {
		leases := direct.ZRangeWithScores(t.Context(), "asynq:{mail}:lease", 0, -1).Val()
		return len(leases) == 1 && int64(leases[0].Score) > time.Now().Unix()
	})
	close(finish)
	poll.Until(t, "all messages are handled", func() bool { return handled.Load() == 3 })
	if err := stop(); err != nil {
		t.Error(err)
	}
	if most.Load() != 1 {
		t.Errorf("%d handlers ran at the same time, want 1", most.Load())
	}
}
