package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/internal/join"
)

// DB runs each statement in the context's transaction, or on its pool if there is none. Give it to your repositories in
// place of the pool, or to the function New that sqlc generates, so that their writes commit together with your events
// and tasks. It is safe for concurrent use, but a transaction isn't, so don't pass a context that has one to other
// goroutines. If you use database/sql, see package [sqltx].
//
// DB uses a transaction from its own pool, which [DB.InTx] or [waybill.WithTx] has added to the context, so wrap one pool
// for each database. DB ignores another pool's InTx. It also ignores another pool's transaction from WithTx, unless both
// databases have the same name: then it returns an error. Some transactions don't show their pool, such as savepoints,
// and DB uses those if they have its pool's host, database, user and parameters.
//
// In a [waybill.OnTx] receiver, DB uses the receiver's transaction, with the role and settings of the store. That has to
// be a pgx.Tx, on the same server and with the same search_path, or DB returns an error. It ignores a receiver on a
// database with another name. To run outside all transactions on purpose, pass waybill.WithTx(ctx, nil).
//
// [sqltx]: https://pkg.go.dev/github.com/waybill-go/waybill/store/sqltx
type DB struct {
	pool   *pgxpool.Pool
	finder join.Finder
}

// NewDB wraps a pool. It doesn't connect.
func NewDB(pool *pgxpool.Pool) *DB {
	own := pgxPool{pool}
	return &DB{pool: pool, finder: join.Finder{Pool: own, Accept: acceptPgx, IsOwnPgx: own.owns}}
}

func acceptPgx(tx waybill.Tx) error {
	if _, isPgx := tx.(pgx.Tx); !isPgx {
		return errors.New("postgres.DB needs a pgx.Tx: use one, or sqltx.DB for a *sql.Tx")
	}
	return nil
}

// InTx runs f in a transaction, and commits unless f returns an error or panics. It adds the transaction to f's context
// as [waybill.WithTx] does, so the Outboxes use it too, and you can pass [waybill.TxFrom] to Fire.
//
// If ctx already has such a transaction, f becomes part of that one, and a savepoint undoes its writes if it
// fails. To choose an isolation level, begin the transaction yourself and call waybill.WithTx.
func (db *DB) InTx(ctx context.Context, f func(ctx context.Context) error) error {
	outer, err := db.txFrom(ctx)
	if err != nil {
		return err
	}
	if outer == nil {
		return pgx.BeginFunc(ctx, db.pool, func(tx pgx.Tx) error { return f(db.finder.With(ctx, tx)) })
	}
	exec := func(ctx context.Context, statement string) error {
		_, err := outer.Exec(ctx, statement)
		return err
	}
	return db.finder.Nest(ctx, join.Outer{Tx: outer, Exec: exec, Rollback: outer.Rollback}, f)
}

// Exec is like [pgxpool.Pool.Exec].
func (db *DB) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	return conn.Exec(ctx, sql, args...)
}

// Query is like [pgxpool.Pool.Query]. In a transaction, close the rows before you run the next statement.
func (db *DB) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return &targetsRows{err: err}, err
	}
	return conn.Query(ctx, sql, args...)
}

// QueryRow is like [pgxpool.Pool.QueryRow].
func (db *DB) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	conn, err := db.connFor(ctx)
	if err != nil {
		return refusedBatch{err: err}.QueryRow()
	}
	return conn.QueryRow(ctx, sql, args...)
}

// SendBatch is like [pgxpool.Pool.SendBatch].
func (db *DB) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	conn, err := db.connFor(ctx)
	if err != nil {
		return refusedBatch{err: err}
	}
	return conn.SendBatch(ctx, batch)
}

// CopyFrom is like [pgxpool.Pool.CopyFrom].
func (db *DB) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return 0, err
	}
	return conn.CopyFrom(ctx, table, columns, rows)
}

// poolOrTx has the methods that a pool and a transaction have in common.
type poolOrTx interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
	SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error)
}

func (db *DB) connFor(ctx context.Context) (poolOrTx, error) {
	tx, err := db.txFrom(ctx)
	if tx == nil {
		return db.pool, err
	}
	return tx, nil
}

func (db *DB) txFrom(ctx context.Context) (pgx.Tx, error) {
	tx, err := db.finder.Find(ctx)
	if tx == nil || err != nil {
		return nil, err
	}
	return tx.(pgx.Tx), nil
}
