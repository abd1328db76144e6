package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/store/internal/join"
)

// Begin is like [pgxpool.Pool.Begin], for a repository that begins its own transactions. If ctx already has a transaction,
// the result is a savepoint in that one, as with [DB.InTx]. Its Rollback undoes its own writes, and after its Commit, they
// still depend on the outer transaction.
//
// Use the result for all your calls until you end it, either directly or through waybill.WithTx. If a rollback would also
// undo a call from outside, the whole transaction is rolled back. A SET LOCAL in a savepoint lasts until the outer
// transaction ends.
//
// A transaction refuses to commit while one inside it hasn't ended. That needs the outer one to come from this DB or from
// Waybill, because the Commit of the pool's own transactions can't be checked.
func (db *DB) Begin(ctx context.Context) (pgx.Tx, error) { return db.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx is like [DB.Begin], with options. A savepoint can't have its own, so if ctx has a transaction, BeginTx returns
// an error unless that one has each option that you have set.
func (db *DB) BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	if err := db.checkOptions(ctx, options); err != nil {
		return nil, fmt.Errorf("begin a nested transaction: %w", err)
	}
	call, conn, err := db.enterTx(ctx)
	if call.Tx == nil || err != nil {
		call.Leave()
		if err != nil {
			return nil, err
		}
		return db.beginOuter(ctx, options)
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx)) // in pgx, ctx only limits the BEGIN
	savepoint, err := db.finder.Savepoint(lasting, call, adaptTx(call.Tx))
	if err != nil {
		cancel()
		return nil, err
	}
	return &nestedTx{Tx: conn, db: db, savepoint: savepoint, cancel: cancel}, nil
}

// outerTx is a transaction of the pool that doesn't commit the half-finished work of a savepoint.
type outerTx struct {
	pgx.Tx
	db   *DB
	turn *txchain.Turn // it has the open savepoints, and would be collected with a forgotten one
}

func (db *DB) beginOuter(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	tx, err := db.beginOnPool(ctx, options)
	if err != nil {
		return nil, err
	}
	return &outerTx{tx, db, txchain.TurnOf(join.Handle(tx))}, nil
}

func (tx *outerTx) Commit(ctx context.Context) error {
	link := &txchain.Link{Context: ctx, Tx: tx, Pool: tx.db.finder.Pool}
	link.Turn.Store(tx.turn)
	_, err := txchain.Seize(link)
	if err == nil {
		err = tx.Tx.Commit(ctx)
	} else {
		_ = tx.Tx.Rollback(ctx)
	}
	link.End(err == nil)
	return err
}

const optionsSQL = `
SELECT current_setting('transaction_isolation'),
       CASE WHEN current_setting('transaction_read_only')::boolean THEN 'read only' ELSE 'read write' END,
       CASE WHEN current_setting('transaction_deferrable')::boolean THEN 'deferrable' ELSE 'not deferrable' END`

// checkOptions returns an error if ctx has a transaction with other options.
func (db *DB) checkOptions(ctx context.Context, options pgx.TxOptions) error {
	if options == (pgx.TxOptions{}) {
		return nil
	}
	call, conn, err := db.enterTx(ctx)
	defer call.Leave()
	if call.Tx == nil || err != nil {
		return err
	}
	if options.BeginQuery != "" || options.CommitQuery != "" {
		return errors.New("a savepoint can't have a BeginQuery or CommitQuery: set them on the outer transaction instead")
	}
	var has [3]string
	if err := conn.QueryRow(call.Context, optionsSQL).Scan(&has[0], &has[1], &has[2]); err != nil {
		return err
	}
	for i, asked := range []string{string(options.IsoLevel), string(options.AccessMode), string(options.DeferrableMode)} {
		if asked != "" && !strings.EqualFold(asked, has[i]) {
			return fmt.Errorf("it asks for %q, but the outer transaction is %q: begin that one with the same options, "+
				"or pass waybill.WithTx(ctx, nil) for a transaction that commits on its own", asked, has[i])
		}
	}
	return nil
}

// nestedTx is a savepoint whose statements go through the DB, so that they take turns with other goroutines. The nested
// transactions of pgx don't, and their rollback could silently undo another goroutine's writes.
type nestedTx struct {
	pgx.Tx    // the outer one, which is never a nestedTx
	db        *DB
	savepoint *join.Savepoint
	cancel    context.CancelFunc // interrupts the release
	isClosed  atomic.Bool
}

// SavepointLink implements txchain.Nested.
func (tx *nestedTx) SavepointLink() *txchain.Link { return tx.savepoint.Link }

// in makes the DB use this savepoint, whichever transactions ctx has.
func (tx *nestedTx) in(ctx context.Context) context.Context {
	link := &txchain.Link{Context: ctx, Tx: tx, Pool: tx.db.finder.Pool}
	link.Turn.Store(tx.savepoint.Link.Turn.Load())
	return link
}

func (tx *nestedTx) Commit(ctx context.Context) error {
	if tx.isClosed.Swap(true) {
		return pgx.ErrTxClosed
	}
	defer tx.cancel()
	defer context.AfterFunc(ctx, tx.cancel)()
	return tx.savepoint.End(ctx.Err())
}

func (tx *nestedTx) Rollback(context.Context) error {
	if tx.isClosed.Swap(true) {
		return pgx.ErrTxClosed
	}
	defer tx.cancel()
	return tx.savepoint.Undo()
}

func (tx *nestedTx) Begin(ctx context.Context) (pgx.Tx, error) { return tx.db.Begin(tx.in(ctx)) }

func (tx *nestedTx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return tx.db.Exec(tx.in(ctx), sql, args...)
}

func (tx *nestedTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return tx.db.Query(tx.in(ctx), sql, args...)
}

func (tx *nestedTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return tx.db.QueryRow(tx.in(ctx), sql, args...)
}

func (tx *nestedTx) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	return tx.db.SendBatch(tx.in(ctx), batch)
}

func (tx *nestedTx) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	return tx.db.CopyFrom(tx.in(ctx), table, columns, rows)
}
