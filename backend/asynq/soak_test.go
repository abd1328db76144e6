//go:build soak

package asynq_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// After 30 s without Redis, Asynq cancels running tasks and frees their slots. The handler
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
	poll.Until(t, "Asynq fetches another task", func() bool { return pending(t, direct, "mail") < 2 })
	close(finish)
	poll.Until(t, "all messages are handled", func() bool { return handled.Load() == 3 })
	if err := stop(); err != nil {
		t.Error(err)
	}
	if most.Load() != 1 {
		t.Errorf("%d handlers ran at the same time, want 1", most.Load())
	}
}

// Asynq archives a task as failed if it was handled but could not be completed. It must not
// arrive again, and the depth must be correct.
func TestIncompleteTaskIsArchived(t *testing.T) {
	t.Parallel()
	client := connect(t, services.OwnRedis(t).URL)
	lose := new(atomic.Int64)
	lose.Store(1)
	b := open(t, lossy{client, lose}, quiet())
	enqueue(t, b, "mail", messages(1, 1))
	var arrived arrivals
	stop := backendtest.Consume(t, b, "mail", 2, arrived.handle)
	arrived.await(t, 1)
	// With an old lease, Asynq finds the task at its next check, after a minute.
	for _, id := range client.ZRange(t.Context(), "asynq:{mail}:lease", 0, -1).Val() {
		client.ZAddXX(t.Context(), "asynq:{mail}:lease", redis.Z{Score: 1, Member: id})
	}
	inspector := hibiken.NewInspectorFromRedisClient(client)
	for deadline := time.Now().Add(4 * time.Minute); ; time.Sleep(time.Second) {
		info, err := inspector.GetQueueInfo("mail")
		if err == nil && info.Archived == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the task was not archived within 4 minutes: %+v, %v", info, err)
		}
	}
	if got := counts(depthOf(t, b, "mail")); got != "0 0" {
		t.Errorf("depth %s, want 0 0", got)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	arrived.wantOnce(t)
}
