package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store/internal/join"
)

func (o *operations) BoundTx() (waybill.Tx, port.Pool) {
	if o.tx == nil || o.tx.err != nil {
		return nil, nil
	}
	tx := port.TxOf(o.tx.handle)
	if o.pool == nil { // a store of OpenTx
		return tx, poolOfPgx(tx)
	}
	return tx, pgxPool{o.pool}
}

// pgxPool is the port.Pool for a pool of pgx.
type pgxPool struct{ pool *pgxpool.Pool }

// Locate uses an extra connection if it can, because the transactions that wait for the answer may have filled the pool.
func (p pgxPool) Locate(ctx context.Context) (place port.Place, err error) {
	queryRow := p.pool.QueryRow
	if extraconn.Check(p.pool) == nil {
		conn, err := extraconn.Connect(ctx, p.pool)
		if err != nil {
			return place, err
		}
		defer conn.Close(ctx)
		queryRow = conn.QueryRow
	}
	row := queryRow(ctx, join.PostgresPlaceSQL, pgx.QueryExecModeExec)
	err = row.Scan(&place.Database, &place.Server, &place.SearchPath)
	return place, err
}

// poolOfPgx returns nil unless the transaction came straight from a pool.
func poolOfPgx(tx waybill.Tx) port.Pool {
	switch tx := tx.(type) {
	case receiverTx:
		return pgxPool{tx.pool}
	case *pgxpool.Tx:
		if pool := join.Field[pgxpool.Pool](join.Field[pgxpool.Conn](tx)); pool != nil {
			return pgxPool{pool}
		}
	}
	return nil
}

// poolOf goes by the connection's settings if a transaction doesn't show its pool.
func (p pgxPool) poolOf(tx waybill.Tx) (port.Pool, error) {
	if pool := poolOfPgx(tx); pool != nil {
		return pool, nil
	}
	handle, isPgx := tx.(pgx.Tx)
	if !isPgx || handle.Conn() == nil {
		return nil, fmt.Errorf("%T doesn't have a connection of pgx: pass a pgx.Tx to waybill.WithTx", tx)
	}
	own, other := p.pool.Config().ConnConfig, handle.Conn().Config()
	switch {
	case hasSameSettings(own, other):
		return p, nil
	case own.Database != "" && own.Database != other.Database:
		return elsewhere{}, nil
	}
	return nil, errors.New("its connection settings differ from this pool's, so it may be on another database: " +
		"begin it with InTx, or with a pool's Begin")
}

func hasSameSettings(a, b *pgx.ConnConfig) bool {
	isSameLogin := a.Host == b.Host && a.Port == b.Port && a.Database == b.Database && a.User == b.User
	return isSameLogin && maps.Equal(a.RuntimeParams, b.RuntimeParams)
}

// elsewhere stands for any pool on another database.
type elsewhere struct{}

func (elsewhere) Locate(context.Context) (port.Place, error) { return port.Place{}, nil }
