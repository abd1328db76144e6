// Package join decides in which transaction postgres.DB and sqltx.DB run a statement.
//
// A context can have several transactions: those of waybill.WithTx, one inside the other, and that of an OnTx receiver
// around them. Simply taking the innermost one would write one tenant's rows into another tenant's database. So a wrapper
// takes the innermost one that is on its own database.
//
// Usually that transaction is from the wrapper's own pool. But a store can have a pool of its own, and addresses can't
// tell whether two pools lead to the same place, because one of them may go through a pooler. So a wrapper asks both
// pools' servers the first time that it meets another pool. It never asks the transaction itself, whose connection may be
// busy with open rows.
package join

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/txchain"
	"github.com/waybill-go/waybill/internal/storage/port"
)

// Finder finds the transactions for one wrapper.
type Finder struct {
	Pool port.Pool
	// Accept returns an error if the wrapper can't run statements in a transaction of this type.
	Accept func(waybill.Tx) error
	// PoolOf returns the pool of a transaction that isn't from database/sql.
	PoolOf func(waybill.Tx) (port.Pool, error)

	comparisons sync.Map // of *comparison, by the other port.Pool
}

// Find returns the context's transaction on the wrapper's database, or nil if there is none. When it can't tell, it
// returns an error, because running on the pool would commit a write that belongs in the transaction.
func (f *Finder) Find(ctx context.Context) (waybill.Tx, error) {
	for link := txchain.Innermost(ctx); link != nil; link = link.Outer() {
		tx, _ := link.Tx.(waybill.Tx)
		if tx == nil {
			return nil, nil
		}
		joins, err := f.joinsLink(ctx, link, tx)
		if err != nil {
			return nil, fmt.Errorf("use the context's transaction: %w", err)
		}
		if joins {
			return tx, nil
		}
	}
	tx, err := f.ofReceiver(ctx)
	if err != nil {
		return nil, fmt.Errorf("use the receiver's transaction: %w", err)
	}
	return tx, nil
}

func (f *Finder) joinsLink(ctx context.Context, link *txchain.Link, tx waybill.Tx) (bool, error) {
	pool, err := f.poolOf(ctx, link, tx)
	if link.ForTargets { // a relay can choose any kind of transaction, and for reading, the pool will do too
		return pool == f.Pool && f.Accept(tx) == nil, nil
	}
	if err != nil {
		return false, err
	}
	own, other, err := f.locate(ctx, pool)
	if err != nil || own != other {
		return false, err
	}
	err = f.Accept(tx)
	return err == nil, err
}

func (f *Finder) poolOf(ctx context.Context, link *txchain.Link, tx waybill.Tx) (port.Pool, error) {
	if pool, isKnown := link.Pool.(port.Pool); isKnown {
		return pool, nil
	}
	if !isOfSQL(tx) {
		return f.PoolOf(tx)
	}
	given, err := SQLTx(tx)
	if err != nil {
		return nil, err
	}
	// On PostgreSQL, each run of a receiver gets its *sql.Tx from a new pool, which would have to be compared again.
	receivers, pool := boundTx(ctx)
	if unwrapped, _ := SQLTx(receivers); unwrapped == given {
		return pool, nil
	}
	return poolOfSQL(given)
}

// ofReceiver returns the transaction of the running OnTx receiver, if it is on the wrapper's database.
func (f *Finder) ofReceiver(ctx context.Context) (waybill.Tx, error) {
	tx, pool := boundTx(ctx)
	if tx == nil {
		return nil, nil
	}
	own, other, err := f.locate(ctx, pool)
	switch {
	case err != nil:
		return nil, err
	case own == other:
		return tx, f.Accept(tx)
	case own.Database != other.Database:
		return nil, nil
	}
	// The program probably believes that these are the same, and would repeat its write with each retry.
	difference := errors.New("the store and this pool are connected to different servers")
	if own.Server == other.Server {
		difference = fmt.Errorf("the store's search_path is %s and this pool's is %s", other.SearchPath, own.SearchPath)
	}
	return nil, fmt.Errorf("both use a database named %s, but %w: connect them in the same way, "+
		"or pass waybill.WithTx(ctx, nil) to run outside the transaction", own.Database, difference)
}

func boundTx(ctx context.Context) (waybill.Tx, port.Pool) {
	driver, isFound := port.DriverFrom[port.Driver](ctx)
	if !isFound {
		return nil, nil
	}
	return driver.BoundTx()
}
