package join

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
)

// Left returns the pool's open transactions that a context has left. Each is holding a connection.
func (p SQLPool) Left(ctx context.Context) (open []*sql.Tx) {
	for link := range txchain.Left(ctx) {
		if tx, isSQL := Handle(link.Tx.(waybill.Tx)).(*sql.Tx); isSQL && PoolOf(tx) == p && !isDone(tx) && !slices.Contains(open, tx) {
			open = append(open, tx)
		}
	}
	return open
}

// holders has the transactions whose programs are in a call that needs another connection, with the number of those calls.
var holders = struct {
	sync.Mutex
	calls map[*sql.Tx]int
}{calls: map[*sql.Tx]int{}}

// Admit is for a call on the pool. It returns an error if transactions hold all connections, and each of them is waiting
// for a second one. A *sql.DB has no way to open a spare connection. Call leave even after an error.
func (p SQLPool) Admit(ctx context.Context) (leave func(), err error) {
	own := p.Left(ctx)
	if own == nil {
		return txchain.Nothing, nil
	}
	holders.Lock()
	defer holders.Unlock()
	waiting := slices.Collect(maps.Keys(holders.calls))
	waiting = slices.DeleteFunc(waiting, func(tx *sql.Tx) bool { return PoolOf(tx) != p || isDone(tx) || slices.Contains(own, tx) })
	if limit := p.DB.Stats().MaxOpenConnections; limit > 0 && len(waiting)+len(own) >= limit {
		return txchain.Nothing, fmt.Errorf("all %d connections of the pool belong to transactions that are waiting for another one: "+
			"make this call after your transaction has ended, or on a second pool", limit)
	}
	for _, tx := range own {
		holders.calls[tx]++
	}
	return func() {
		holders.Lock()
		defer holders.Unlock()
		for _, tx := range own {
			if holders.calls[tx]--; holders.calls[tx] == 0 {
				delete(holders.calls, tx)
			}
		}
	}, nil
}
