package mysql

import (
	"context"
	"errors"
	"testing"
)

// OwnConnections returns the ids of the connections that the next step and the next lookup would get.
func (s *Store) OwnConnections(t *testing.T) (step, reserve int64) {
	t.Helper()
	const text = `SELECT CONNECTION_ID()`
	if err := errors.Join(s.db.pools.steps.QueryRow(text).Scan(&step), s.db.pools.reserve.QueryRow(text).Scan(&reserve)); err != nil {
		t.Fatal(err)
	}
	return step, reserve
}

// LookUp calls try as a lookup that is safe to repeat.
func (s *Store) LookUp(ctx context.Context, try func(context.Context) error) error {
	return s.db.lookup(committed).step(ctx, func(s *step) error { return try(s.ctx) })
}
