package asynq_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestCancelEndsQueuedAndRunningTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		b.config.Concurrency = 2
		var started atomic.Int64
		var interrupted sync.WaitGroup
		interrupted.Add(2)
		b.mux.HandleFunc("waits", func(ctx context.Context, task *hibiken.Task) error {
			started.Add(1)
			<-ctx.Done()
			interrupted.Done()
			interrupted.Wait() // the Outbox must wait for the result
			if string(task.Payload()) == "succeeds" && errors.Is(context.Cause(ctx), waybill.ErrCancelled) {
				return nil
			}
			return ctx.Err()
		})
		b.mux.HandleFunc("later", func(context.Context, *hibiken.Task) error { return nil })
		b.start()
		b.enqueue(hibiken.NewTask("waits", []byte("succeeds")))
		b.enqueue(hibiken.NewTask("waits", []byte("fails")), hibiken.MaxRetry(0), hibiken.TaskID("ran"))
		poll.Until(t, "both run", func() bool { return started.Load() == 2 })
		b.enqueue(hibiken.NewTask("waits", nil), hibiken.TaskID("queued"))
		poll.Until(t, "a task waits in Redis", func() bool { return pending(t, b.redis, b.queue) == 1 })

		n, _, err := ops.Cancel(t.Context(), b.store, store.Filter{Status: waybill.Pending}, ops.Action{Running: true})
		if n != 3 || err != nil {
			t.Fatalf("cancelled %d: %v", n, err)
		}
		b.enqueue(hibiken.NewTask("later", nil), hibiken.TaskID("queued"))
		b.await(4)
		b.enqueue(hibiken.NewTask("later", nil), hibiken.TaskID("ran"))
		want := []waybill.Status{waybill.Succeeded, waybill.Succeeded, waybill.Cancelled, waybill.Cancelled, waybill.Succeeded}
		for i, d := range b.await(5) {
			if d.Status != want[i] {
				t.Errorf("task %d is %s, want %s", 5-i, d.Status, want[i])
			}
		}
		archived, err := hibiken.NewInspectorFromRedisClient(b.redis).ListArchivedTasks(b.queue)
		if started.Load() != 2 || len(archived) > 0 || err != nil {
			t.Errorf("%d runs and %d archived tasks: %v", started.Load(), len(archived), err)
		}
	})
}
