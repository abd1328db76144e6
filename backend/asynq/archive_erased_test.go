package asynq_test

import (
	"errors"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAnErasedTaskLeavesTheArchive(t *testing.T) {
	t.Parallel()
	inspectStores(t, func(b *inspectBundle) {
		b.start()
		b.record("skip", "erased", "other")
		b.work()
		events := []int64{b.deliveryOf("erased").EventID}
		_, _, err := ops.Cancel(b.Context(), b.store, store.Filter{Events: events, Status: waybill.Failed}, ops.Action{})
		b.ok(err)
		_, err = ops.Erase(b.Context(), b.store, ops.EraseRequest{Events: events}, ops.Action{})
		b.ok(err)
		b.wantInRedisAfterAMinute("other")
		if _, err := b.inspector.GetTaskInfo(b.queue, "erased"); !errors.Is(err, hibiken.ErrTaskNotFound) {
			b.Errorf("looking for the task: %v", err)
		}
	})
}
