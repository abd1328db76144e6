package ops_test

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestFindNamesOfTasks(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		plain, keyed := b.declareQueue("bulk", nil), b.declareQueue("ledger", &waybill.Flow{Ordered: true})
		b.enqueue(2, plain, "email:send", "email:send", false)
		b.enqueue(1, plain, "email:send:later", "email:send:later", false)
		b.enqueue(3, keyed, "email:send", "acme", false)
		b.enqueue(1, keyed, `say "hi"`, "crm", false)
		for word, want := range map[string][]console.Name{
			"email:send": {{Kind: console.KindTaskType, Value: "email:send"}},
			"LATER":      {{Kind: console.KindTaskType, Value: "email:send:later"}},
			"bulk":       {{Kind: console.KindReceiver, Value: plain}},
			"queue bulk": {{Kind: console.KindReceiver, Value: plain}},
			"crm":        {{Kind: console.KindKey, Value: "crm"}, {Kind: console.KindReceiver, Value: "crm"}},
			"asynq":      nil,
		} {
			got, err := console.FindNames(b.Context(), b, word)
			b.must(err)
			equal(b, word, got, want)
		}
		for taskType, want := range map[string]int{"email:send": 5, `say "hi"`: 1, "email": 0, "acme": 0} {
			found, _, err := ops.List(b.Context(), b, store.Filter{TaskType: taskType})
			b.must(err)
			equal(b, "tasks of the type "+taskType, len(found), want)
		}
	})
}
