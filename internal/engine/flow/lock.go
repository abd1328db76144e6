package flow

import (
	"context"

	"github.com/waybill-go/waybill/store"
)

// Locker is a store that locks each ordered key. SQLite needs no such locks, because it has one writer.
type Locker interface {
	// LockKeys locks the ordered keys of events until the store's transaction ends. It is for events that
	// need several calls of FireAll, because each of those sorts only its own keys. It calls events only
	// if a receiver is ordered.
	LockKeys(ctx context.Context, events func(each func(event any) error) error) error
}

// LockKeys does nothing if a store is no Locker.
func LockKeys(ctx context.Context, st store.Store, events func(each func(event any) error) error) error {
	if locker := store.As[Locker](store.WithStore(ctx, st)); locker != nil {
		return locker.LockKeys(ctx, events)
	}
	return nil
}
