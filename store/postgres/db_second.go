package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/storage/extraconn"
	"github.com/waybill-go/waybill/internal/storage/spare"
)

// A call that has left its transaction must not depend on the pool, because all other connections may be waiting for that
// transaction. So it gets a single connection, which can be a spare one, and has to release that as a pool would.

// second returns nil for a call that can use the pool.
func (db *DB) second(ctx context.Context) (*pgxpool.Conn, error) {
	depth := txchain.Depth(ctx)
	if depth == 0 || extraconn.Check(db.pool) != nil {
		return nil, nil
	}
	return spare.AcquireSecond(ctx, db.pool, depth)
}

func (db *DB) beginOnPool(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	conn, err := db.second(ctx)
	switch {
	case err != nil:
		return nil, err
	case conn == nil:
		return db.pool.BeginTx(ctx, options)
	}
	tx, err := conn.BeginTx(ctx, options)
	if err != nil {
		conn.Release()
		return nil, err
	}
	return &secondTx{tx, conn, db.pool}, nil
}

type secondTx struct {
	pgx.Tx
	conn *pgxpool.Conn
	pool *pgxpool.Pool // which it counts as being from
}

func (tx *secondTx) Commit(ctx context.Context) error {
	defer tx.conn.Release()
	return tx.Tx.Commit(ctx)
}

func (tx *secondTx) Rollback(ctx context.Context) error {
	defer tx.conn.Release()
	return tx.Tx.Rollback(ctx)
}

// secondConn is for one call. Its result takes the connection over, and otherwise leave releases that.
type secondConn struct {
	*pgxpool.Conn
	pool      *pgxpool.Pool
	hasResult bool
}

func (c *secondConn) leave() {
	if !c.hasResult {
		c.Release()
	}
}

func (c *secondConn) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	rows, err := c.Conn.Query(ctx, sql, args...)
	c.hasResult = err == nil
	return secondRows{rows, c.Conn}, err
}

func (c *secondConn) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	rows, _ := c.Query(ctx, sql, args...) // they have the error
	return firstRow{rows}
}

func (c *secondConn) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	results := c.Conn.SendBatch(ctx, batch)
	c.hasResult = true
	if tx := results.Tx(); tx != nil {
		return batchWithTx{results, &secondTx{tx, c.Conn, c.pool}}
	}
	return secondBatch{results, c.Conn}
}

type secondRows struct {
	pgx.Rows
	conn *pgxpool.Conn
}

func (r secondRows) Close() {
	r.Rows.Close()
	r.conn.Release()
}

func (r secondRows) Next() bool {
	hasRow := r.Rows.Next()
	if !hasRow {
		r.Close()
	}
	return hasRow
}

func (r secondRows) Scan(into ...any) error {
	err := r.Rows.Scan(into...)
	if err != nil {
		r.Close()
	}
	return err
}

func (r secondRows) Values() ([]any, error) {
	values, err := r.Rows.Values()
	if err != nil {
		r.Close()
	}
	return values, err
}

// batchWithTx leaves the connection to the transaction that the batch has begun.
type batchWithTx struct {
	pgx.BatchResults
	tx pgx.Tx
}

func (b batchWithTx) Tx() pgx.Tx { return b.tx }

type secondBatch struct {
	pgx.BatchResults
	conn *pgxpool.Conn
}

func (b secondBatch) Close() error {
	defer b.conn.Release()
	return b.BatchResults.Close()
}
