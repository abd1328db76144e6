package sqlite

import (
	"cmp"
	"context"
	"os"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/join"
)

func (d *database) EnterTx(ctx context.Context, tx waybill.Tx) (context.Context, waybill.Tx, func(), error) {
	return d.home.EnterTx(ctx, tx)
}

func (d *database) LeaveTx(ctx context.Context) (context.Context, error) {
	return join.LeaveTx(ctx, d, nil)
}

func (d *database) Join(ctx context.Context) (context.Context, store.Store, func(), error) {
	return d.home.Join(ctx, d)
}

func (d *database) newHome() join.Home {
	return join.Home{
		Pool: join.SQLPool{DB: d.pool}, Compare: d.compare, Outside: newStore(d),
		In: func(tx waybill.Tx) store.Store {
			callers, _ := callersTx(tx) // Home has checked it
			return newStore(d.withTx(callers))
		},
	}
}

func (d *database) BoundTx() (waybill.Tx, port.Pool) {
	if d.bound == nil {
		return nil, nil
	}
	return waybill.FromSQL(d.bound.tx), d.home.Pool
}

// compare is join.Home.Compare.
func (d *database) compare(_ context.Context, other port.Place) (join.Verdict, error) {
	if other.Engine != join.SQLite || other.Database == "" || d.path == memory {
		return join.OtherDatabase, nil
	}
	if err := d.files.check(); err != nil {
		return 0, err
	}
	own, ownErr := os.Stat(d.path)
	others, err := os.Stat(other.Database)
	if err = cmp.Or(ownErr, err); err != nil || !os.SameFile(own, others) {
		return join.OtherDatabase, err
	}
	return join.Here, nil
}
