package ops_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// storeBundle is one of the stores. Its receiver crm gets all events.
type storeBundle struct {
	*testing.T
	store.Store
	reg *waybill.Registry
}

func onBothStores(t *testing.T, test func(b *storeBundle)) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, *waybill.Registry) (store.Store, beginTx){"SQLite": openSQLite, "PostgreSQL": openPgx} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := &storeBundle{T: t, reg: registry(t, "crm")}
			b.Store, _ = open(t, b.reg)
			test(b)
		})
	}
}

func (b *storeBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// declare adds a receiver. The test can change its targets later.
func (b *storeBundle) declare(key string, delay time.Duration, targets *[]waybill.Target) {
	receiver := *b.reg.Receiver("crm")
	receiver.Key, receiver.Delay = key, delay
	if targets != nil {
		receiver.Targets = func(context.Context, *waybill.Event) ([]waybill.Target, error) { return *targets, nil }
	}
	b.reg.Add(receiver)
}

func (b *storeBundle) fire(n int) []int64 { return fireOrders(b.T, b, n) }

func (b *storeBundle) end(receiver string, ack store.Ack) []int64 {
	return endDue(b.T, b, receiver, ack)
}

// pending returns a receiver's pending deliveries, newest first.
func (b *storeBundle) pending(receiver string) []store.Delivery {
	b.Helper()
	found, err := b.Deliveries(b.Context(), store.Filter{Receiver: receiver, Status: waybill.Pending})
	b.must(err)
	return found
}

func (b *storeBundle) retries(want int, filter store.Filter, action ops.Action) {
	b.Helper()
	n, err := ops.Retry(b.Context(), b, filter, action)
	b.must(err)
	equal(b, "retried", n, want)
}

func (b *storeBundle) cancels(want int, filter store.Filter, action ops.Action) {
	b.Helper()
	n, _, err := ops.Cancel(b.Context(), b, filter, action)
	b.must(err)
	equal(b, "cancelled", n, want)
}

func (b *storeBundle) replays(added, reopened int, request ops.ReplayRequest, action ops.Action) {
	b.Helper()
	did, err := ops.ReplayAll(b.Context(), b, request, action)
	b.must(err)
	equal(b, "replayed", did, ops.Replayed{Added: added, Reopened: reopened})
}
