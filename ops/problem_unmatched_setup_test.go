package ops_test

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// unmatchedBundle is one database, which programs with different receivers open.
type unmatchedBundle struct {
	*testing.T
	db   *stores.Database
	tool store.Store // declares nothing
}

var shared = stores.Options{Shared: true}

func setupUnmatched(t *testing.T, db *stores.Database) *unmatchedBundle {
	return &unmatchedBundle{T: t, db: db, tool: db.Open(waybill.NewRegistry("shop"))}
}

func unmatchedOnEachStore(t *testing.T, test func(b *unmatchedBundle)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(setupUnmatched(t, db)) }, shared)
}

func (b *unmatchedBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func receiverOf(key string, events ...string) waybill.Receiver {
	return waybill.Receiver{Key: key, Events: events, Run: func(context.Context, *waybill.Delivery) error { return nil }}
}

var crmOfOrders, mailOfOrders = receiverOf("crm", "order.*"), receiverOf("mail", "order.placed")

func (b *unmatchedBundle) program(receivers ...waybill.Receiver) store.Store {
	reg := waybill.NewRegistry("shop")
	for _, receiver := range receivers {
		reg.Add(receiver)
	}
	b.must(reg.Err())
	return b.db.Open(reg)
}

func (b *unmatchedBundle) fire(program store.Store, name string, n int) []int64 {
	b.Helper()
	bubble.Tick()
	defer bubble.Tick()
	ids, err := program.FireAll(b.Context(), slices.Repeat([]any{waybill.Event{Name: name, Payload: []byte(`{}`)}}, n)...)
	b.must(err)
	return ids
}
