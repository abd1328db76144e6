package asynq

import (
	"slices"
	"testing"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/internal/test/services"
)

// A relay sends a message again if it seems to be lost.
func TestRepeatedMessageKeepsItsPlace(t *testing.T) {
	t.Parallel()
	b, err := Open(services.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	queue, result := "waybill-"+services.Unique(t), &backend.EnqueueError{}
	for _, id := range []string{"first", "second", "first"} {
		event := &waybill.Event{UID: id, Payload: []byte("{}"), Headers: map[string]string{optionsHeader: `{"id":"` + id + `","type":"a","encoding":"json"}`}}
		b.enqueue(t.Context(), queue, []waybill.Message{{DeliveryID: 1}}, result, func(m waybill.Message) (layout.Command, error) {
			return b.encodeCopy(queue, m, taskrows.Queued{Event: event}, keepActive)
		})
	}
	tasks, err := asynq.NewInspectorFromRedisClient(b.client).ListPendingTasks(queue)
	if err != nil || result.Err != nil || len(result.Rejected) > 0 {
		t.Fatal(err, result)
	}
	var ids []string
	for _, task := range tasks {
		ids = append(ids, task.ID)
	}
	if !slices.Equal(ids, []string{"first", "second"}) {
		t.Errorf("the queue has %v", ids)
	}
}
