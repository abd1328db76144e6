package asynq_test

import (
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestTaskEndsWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		b.start()
		_, err := b.outbox.EnqueueNow(t.Context(), hibiken.NewTask("block", nil), hibiken.Queue(b.queue), hibiken.TaskID("report"))
		b.ok(err)
		b.work()
		id := b.deliveryOf("report").ID

		services.FillPool(t, b.db.Pool)
		close(b.blocked[0])
		time.Sleep(5 * time.Second)
		if rows, err := b.store.Lookup(t.Context(), []int64{id}); err != nil || rows[0].Status != waybill.Succeeded {
			t.Errorf("the row is %+v (%v), want a success", rows, err)
		}
	})
}

func TestTasksRunWhileThePoolIsFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.Postgres(t, shared))
		for range 20 {
			_, err := b.outbox.EnqueueNow(t.Context(), hibiken.NewTask("ok", nil), hibiken.Queue(b.queue))
			b.ok(err)
		}
		b.ok(b.inspector.UnpauseQueue(b.queue))
		services.FillPool(t, b.db.Pool)
		b.start()
		time.Sleep(7 * time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.runs) != 20 {
			t.Errorf("%d of 20 tasks have run", len(b.runs))
		}
	})
}
