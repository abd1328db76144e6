package mysql

import (
	"context"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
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

func (d *database) BoundTx() (waybill.Tx, port.Pool) {
	if d.bound == nil {
		return nil, nil
	}
	return waybill.FromSQL(d.bound.tx), d.home.Pool
}

const identitySQL = `SELECT ` + join.MySQLServerSQL

// compare is join.Home.Compare. Any database of the store's server will do, because statements name the store's own, and
// one transaction covers both.
func (d *database) compare(ctx context.Context, other port.Place) (join.Verdict, error) {
	if other.Engine != join.MySQL {
		return join.OtherDatabase, nil
	}
	if checked := d.server.Load(); checked != nil && checked.identity == other.Server { // it needs no connection
		return join.Here, nil
	}
	own, err := sqldb.FindOne(ctx, d.lookup(committed), "ask the store's own connection", scan.One[string], identitySQL)
	if own != other.Server {
		return join.OtherServer, err
	}
	return join.Here, err
}
