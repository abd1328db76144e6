// Package sqltx lets repositories that hold a *sql.DB use the transaction in their context, so that their writes commit
// together with your events and tasks. It works with PostgreSQL, MySQL and SQLite. If you use pgx, see [postgres.DB].
//
// [postgres.DB]: https://pkg.go.dev/github.com/waybill-go/waybill/store/postgres#DB
package sqltx

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store/internal/join"
)

// DB runs each statement in the context's transaction, or on its pool if there is none. Give it to your repositories in
// place of the pool, or to the function New that sqlc generates. It is safe for concurrent use, but a transaction isn't,
// so don't pass a context that has one to other goroutines.
//
// DB uses a transaction from its own pool, which [DB.InTx] or [waybill.WithTx] has added to the context, so wrap one pool
// for each database. On SQLite, that has to be the store's. DB ignores another pool's InTx. It also ignores another
// pool's transaction from WithTx, unless both databases have the same name: then it returns an error.
// On PostgreSQL, a pgx.Tx from WithTx is always an error.
//
// In a [waybill.OnTx] receiver, DB uses the receiver's transaction, with the role and settings of the store. That has to
// be a *sql.Tx, on the same server and with the same search_path, or DB returns an error. It ignores a receiver on a
// database with another name. To run outside all transactions on purpose, pass waybill.WithTx(ctx, nil).
//
// Don't give a DB to GORM as its connection. GORM can't begin transactions on it, and would save a record and its
// associations without one.
type DB struct {
	pool   *sql.DB
	finder join.Finder
}

// NewDB wraps a pool. It doesn't connect.
func NewDB(pool *sql.DB) *DB {
	accept := func(tx waybill.Tx) error {
		if _, err := join.SQLTx(tx); err != nil {
			return fmt.Errorf("sqltx.DB needs a *sql.Tx, but it is a %T: use a *sql.Tx, or postgres.DB for pgx", tx)
		}
		return nil
	}
	own := join.SQLPool{DB: pool}
	isOwnPgx := func(_ context.Context, tx waybill.Tx) (bool, error) {
		if own.Engine() == "mysql" || own.Engine() == "sqlite" {
			return false, nil
		}
		return false, accept(tx)
	}
	return &DB{pool: pool, finder: join.Finder{Pool: own, Accept: accept, IsOwnPgx: isOwnPgx}}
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
	if outer != nil {
		exec := func(ctx context.Context, statement string) error {
			_, err := outer.ExecContext(ctx, statement)
			return err
		}
		rollback := func(context.Context) error { return outer.Rollback() }
		return db.finder.Nest(ctx, join.Outer{Tx: waybill.FromSQL(outer), Exec: exec, Rollback: rollback}, f)
	}
	tx, err := db.pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // does nothing after a commit
	if err := f(db.finder.With(ctx, waybill.FromSQL(tx))); err != nil {
		return err
	}
	return tx.Commit()
}

// ExecContext is like [sql.DB.ExecContext].
func (db *DB) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return nil, err
	}
	return conn.ExecContext(ctx, query, args...)
}

// QueryContext is like [sql.DB.QueryContext]. In a transaction, close the rows before you run the next statement.
func (db *DB) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return nil, err
	}
	return conn.QueryContext(ctx, query, args...)
}

// QueryRowContext is like [sql.DB.QueryRowContext].
func (db *DB) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	conn, err := db.connFor(ctx)
	if err != nil {
		return rowWithError(err)
	}
	return conn.QueryRowContext(ctx, query, args...)
}

// PrepareContext is like [sql.DB.PrepareContext]. The statement stays where it was prepared, so one that you prepare at
// startup never joins a transaction. For that reason, don't pass a DB to the function Prepare that sqlc generates.
func (db *DB) PrepareContext(ctx context.Context, query string) (*sql.Stmt, error) {
	conn, err := db.connFor(ctx)
	if err != nil {
		return nil, err
	}
	return conn.PrepareContext(ctx, query)
}

// conn is a pool or a transaction.
type conn interface {
	waybill.SQLConn
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
}

func (db *DB) connFor(ctx context.Context) (conn, error) {
	tx, err := db.txFrom(ctx)
	if tx == nil {
		return db.pool, err
	}
	return tx, nil
}

func (db *DB) txFrom(ctx context.Context) (*sql.Tx, error) {
	tx, err := db.finder.Find(ctx)
	if tx == nil || err != nil {
		return nil, err
	}
	return join.SQLTx(tx)
}

// rowWithError queries a pool that can't connect, because only package sql can put an error into a Row.
func rowWithError(err error) *sql.Row {
	pool := sql.OpenDB(refusing{err})
	defer pool.Close()
	return pool.QueryRow("")
}

type refusing struct{ err error }

func (r refusing) Connect(context.Context) (driver.Conn, error) { return nil, r.err }

func (refusing) Driver() driver.Driver { return nil }
