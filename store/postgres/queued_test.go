package postgres

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

func TestReadQueued(t *testing.T) {
	t.Parallel()
	b := setup(t, 2)
	b.fire(3)
	messages := b.claim(3, "mail")
	b.take(messages[0])
	ids := column(messages, func(m waybill.Message) int64 { return m.DeliveryID })
	reader := port.Of(b.store)
	tasks, err := reader.ReadQueued(t.Context(), ids)
	if err != nil || len(tasks) != 2 || string(tasks[ids[2]].Event.Payload) != `{"ID":3}` {
		t.Errorf("got %v, %v, want the two queued tasks", tasks, err)
	}
	for _, wrapper := range []store.Store{struct{ *Store }{b.store}, wrapped{b.store}, wrapped{b.store.Store}} {
		if tasks, err := port.Of(wrapper).ReadQueued(t.Context(), ids); err != nil || len(tasks) != 0 {
			t.Errorf("got %d tasks, %v: the wrapper %T is bypassed", len(tasks), err, wrapper)
		}
	}
	run(t, b.pool, `UPDATE waybill.event SET payload = to_json(repeat('x', 3000000))`)
	if tasks, err := reader.ReadQueued(t.Context(), ids); err != nil || len(tasks) != 0 {
		t.Errorf("got %d large tasks, %v, want none", len(tasks), err)
	}
}
