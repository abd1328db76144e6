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
	pool := join.PoolOf(d.bound.tx)
	if d.bound.conn != nil || pool.DB == nil { // it has the settings of the receivers' pool, and always a connection to spare
		pool.DB = d.pools.transactions
	}
	return waybill.FromSQL(d.bound.tx), pool
}

const identitySQL = `SELECT ` + join.MySQLServerSQL

// compare is join.Home.Compare. The name of the transaction's database doesn't matter, because statements name the store's own.
func (d *database) compare(ctx context.Context, other port.Place) (_ join.Verdict, err error) {
	own := port.Place{Engine: join.MySQL, Database: other.Database}
	if checked := d.server.Load(); checked != nil {
		own.Server = checked.identity
	}
	if join.Compare(own, other) == join.OtherServer { // only this needs a connection
		own.Server, err = sqldb.FindOne(ctx, d.lookup(committed), "ask the store's own connection", scan.One[string], identitySQL)
	}
	return join.Compare(own, other), err
}
