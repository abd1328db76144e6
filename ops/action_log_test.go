package ops_test

import (
	"sync"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestTheLogHasTheLateWorkOfARemoval(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupShared(t)
		b.fire(1)
		operator := beforeTransactions{b.program(registry(t)), sync.OnceFunc(func() { b.fire(2) })}
		n, err := ops.Remove(t.Context(), operator, "crm", byAnn)
		logged := 0.0
		for _, record := range b.recorded() {
			logged += record["deliveries"].(float64)
		}
		equal(t, "cancelled, and logged", []any{n, logged, err}, []any{3, 3.0, nil})
	})
}

func TestTheLogHasTheOptionsOfACancel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupActions(t)
		_, _, err := ops.Cancel(t.Context(), b, store.Filter{Events: b.fire(1)}, ops.Action{Running: true})
		equal(t, "running", []any{b.recorded()[len(b.recorded())-1]["running"], err}, []any{true, nil})
	})
}
