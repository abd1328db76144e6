package postgres

import (
	"context"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"
)

// firstCheck makes the calls of a store from New run Check, until it has passed once.
type firstCheck struct {
	passed atomic.Bool
	begun  atomic.Int64  // counts the checks
	turn   chan struct{} // has room for one check, and guards the fields below
	failed int64         // the number of the last check that failed
	err    error         // of that check
}

// awaitCheck returns nil if the store may be used. Calls that wait together share one check.
func (o *operations) awaitCheck(ctx context.Context) error {
	c := o.first
	if c == nil || c.passed.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	outdated := c.begun.Load() // these checks may have begun before the caller's migration
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	switch {
	case c.passed.Load():
		return nil
	case c.failed > outdated:
		return c.err
	}
	number := c.begun.Add(1)
	err := o.checkOutside(ctx)
	if err != nil && ctx.Err() == nil {
		c.failed = number
		c.err = err
	}
	c.passed.Store(err == nil)
	return err
}

// checkOutside runs Check on a new connection, because the callers' transactions can hold all
// connections of the pool.
func (o *operations) checkOutside(ctx context.Context) error {
	config := o.pool.Config()
	config.MaxConns = 1
	config.MinConns = 0
	config.MinIdleConns = 0
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer closePool(pool)
	outside := o.outsideTx()
	outside.connections = &connections{pool: pool, own: o.own, spare: o.spare}
	if err := outside.adaptToPooler(ctx); err != nil {
		return err
	}
	return outside.Check(ctx)
}
