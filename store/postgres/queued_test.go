package postgres

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/taskrows"
)

func TestReadQueued(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	b.fire(3)
	messages := b.claim(3, "mail")
	b.take(messages[0])
	ids := column(messages, func(m waybill.Message) int64 { return m.DeliveryID })
	reader := taskrows.QueuedReaderOf(b.store)
	tasks, err := reader.ReadQueued(t.Context(), ids)
	if err != nil || len(tasks) != 2 || string(tasks[ids[2]].Event.Payload) != `{"ID":3}` {
		t.Errorf("got %v, %v, want the two queued tasks", tasks, err)
	}
	run(t, b.pool, `UPDATE waybill.event SET payload = to_json(repeat('x', 3000000))`)
	if tasks, err := reader.ReadQueued(t.Context(), ids); err != nil || len(tasks) != 0 {
		t.Errorf("got %d large tasks, %v, want none", len(tasks), err)
	}
	if taskrows.QueuedReaderOf(struct{ *Store }{b.store}) != nil {
		t.Error("a wrapper of the store is bypassed")
	}
}
