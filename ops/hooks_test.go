package ops_test

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/store"
)

// hookedStore adds faults to the calls that a retry makes. All fields but the store are optional.
type hookedStore struct {
	store.Store
	down        error // of an outage
	beforeRetry func(store.Filter) error
	committed   func()
}

func (s *hookedStore) Transaction(ctx context.Context, txType string, f func(context.Context, any, store.Store) error) error {
	if s.down != nil {
		return s.down
	}
	err := s.Store.Transaction(ctx, txType, func(ctx context.Context, tx any, in store.Store) error {
		return f(ctx, tx, &hookedStore{Store: in, beforeRetry: s.beforeRetry})
	})
	if err == nil && s.committed != nil {
		s.committed()
	}
	return err
}

func (s *hookedStore) Retry(ctx context.Context, filter store.Filter) (int, error) {
	if s.beforeRetry != nil {
		if err := s.beforeRetry(filter); err != nil {
			return 0, err
		}
	}
	return s.Store.Retry(ctx, filter)
}

func (s *hookedStore) Now(ctx context.Context) (time.Time, error) {
	if s.down != nil {
		return time.Time{}, s.down
	}
	return s.Store.Now(ctx)
}
