package ops

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/store"
)

// Both stores have these methods, beyond those of store.Store.
type (
	replayAwaiter interface {
		AwaitReplays(ctx context.Context, filter store.Filter) error
	}
	retryHistory interface {
		RetryTimes(ctx context.Context, delivery int64) ([]time.Time, error)
	}
)

// storeAs returns the store as a T, also if other types embed it. It returns nil if it is none.
func storeAs[T any](ctx context.Context, st store.Store) T {
	return store.As[T](store.WithStore(ctx, st))
}
