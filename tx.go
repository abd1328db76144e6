package waybill

import (
	"context"
	"database/sql"
	"errors"
)

// Tx is the caller's transaction. A pgx.Tx already is a Tx. For a transaction of database/sql, use [FromSQL].
//
// Waybill never calls these methods. They make the compiler refuse a connection pool, because an event that is fired
// on a pool would survive the rollback of the caller's transaction.
type Tx interface {
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

type txKey struct{}

// WithTx adds the caller's transaction to a context, for code that only gets the context:
//
//	store.Fire(ctx, waybill.TxFrom(ctx), event)
func WithTx(ctx context.Context, tx Tx) context.Context { return context.WithValue(ctx, txKey{}, tx) }

// TxFrom returns the transaction of WithTx, or nil. Firing with nil returns an error.
func TxFrom(ctx context.Context) Tx {
	tx, _ := ctx.Value(txKey{}).(Tx)
	return tx
}

// FromSQL returns a Tx for *sql.Tx and for the transactions of sqlx, GORM and bun:
//
//	store.Fire(ctx, waybill.FromSQL(tx.Statement.ConnPool), event) // GORM
//
// Firing returns an error if conn turns out to be a *sql.DB or a *sql.Conn.
func FromSQL(conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}) Tx {
	return sqlTx{conn}
}

// sqlTx carries a transaction of database/sql to the store, which calls SQLConn.
type sqlTx struct{ conn any }

// SQLConn returns what FromSQL was given.
func (t sqlTx) SQLConn() any { return t.conn }

func (sqlTx) Commit(context.Context) error   { return errNotOurs }
func (sqlTx) Rollback(context.Context) error { return errNotOurs }

var errNotOurs = errors.New("the transaction belongs to the caller: end it there")
