package amqp

import (
	"context"
	"sync/atomic"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

// OutboxFrom returns the Outbox from a receiver's context, so that you can declare the receiver before the store and the
// Outbox exist. It returns nil outside a receiver, or if the program hasn't called NewOutbox for the receiver's store.
func OutboxFrom(ctx context.Context) *Outbox {
	st := store.From(ctx)
	if st == nil {
		return nil
	}
	return outboxOf(st).Load()
}

func outboxOf(st store.Store) *atomic.Pointer[Outbox] {
	return sqldb.Remembered[atomic.Pointer[Outbox]](st.Tables())
}
