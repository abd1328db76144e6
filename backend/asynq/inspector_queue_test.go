package asynq_test

import (
	"errors"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestReadOnlyUserSeesQueueWithOnlyScheduledTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupInspect(t, stores.SQLite(t, shared))
		b.enqueue(hibiken.NewTask("ok", nil), hibiken.ProcessIn(time.Hour))
		client := connect(t, b.redisURL)
		b.ok(client.Do(t.Context(), "ACL", "SETUSER", "default", "-@write").Err()) // the test has its own server
		defer client.Do(t.Context(), "ACL", "SETUSER", "default", "+@all")
		if err := client.Set(t.Context(), "key", "value", 0).Err(); !redis.HasErrorPrefix(err, "NOPERM") {
			t.Fatalf("the user can write: %v", err)
		}
		inspector, err := asynq.NewInspector(b.store, connection{client})
		b.ok(err)

		info, err := inspector.GetQueueInfo(b.queue)
		if err != nil || info.Queue != b.queue || info.Scheduled != 1 || info.Size != 1 || !info.Paused {
			t.Errorf("the queue is %+v, want it paused with one scheduled task: %v", info, err)
		}
		if tasks, err := inspector.ListScheduledTasks(b.queue); err != nil || len(tasks) != 1 {
			t.Errorf("the list has %d tasks, want 1: %v", len(tasks), err)
		}
		if days, err := inspector.History(b.queue, 2); err != nil || len(days) != 2 {
			t.Errorf("the history has %d days, want 2: %v", len(days), err)
		}
		if _, err := inspector.GetTaskInfo(b.queue, "unknown"); !errors.Is(err, hibiken.ErrTaskNotFound) {
			t.Errorf("an unknown task: %v", err)
		}
		if _, err := inspector.GetQueueInfo("unknown"); err == nil {
			t.Error("an unknown queue was found")
		}
	})
}
