package join

import (
	"context"
	"database/sql"
	"slices"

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
