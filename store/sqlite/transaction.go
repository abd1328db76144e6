package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Transaction calls f with a new transaction, which holds the write lock until f returns.
func (d *database) Transaction(
	ctx context.Context, kind string, f func(ctx context.Context, tx any, in store.Store) error,
) error {
	if kind != "" && kind != txType {
		return fmt.Errorf("begin a transaction: SQLite offers %s, not %s", txType, kind)
	}
	wait, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	return d.inTx(wait, context.WithoutCancel(ctx), func(tx *sql.Tx) error {
		in := d.withTx(tx)
		if err := f(ctx, tx, newStore(in)); err != nil {
			return err
		}
		return in.bound.check() // a transaction that SQLite has rolled back must not look committed
	})
}

// step is the transaction of one call. It changes rows one by one, by primary key. There is no
// server that could save round trips, and SQLite plans such a statement in one way only, while it
// may read the whole table for each row of a join.
type step struct {
	*sql.Tx
	ctx      context.Context
	db       *database
	now      int64 // read under the write lock
	prepared map[string]*sql.Stmt
}

// write calls f in a transaction of its own, or in a savepoint of the bound one. what describes
// the call in errors.
func write[T any](ctx context.Context, d *database, what string, f func(*step) (T, error)) (T, error) {
	var result, none T
	err := d.step(ctx, func(s *step) (err error) {
		result, err = f(s)
		return err
	})
	if err != nil {
		return none, fmt.Errorf("%s: %w", what, err)
	}
	return result, nil
}

func (d *database) step(ctx context.Context, f func(*step) error) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	return d.inTx(ctx, ctx, func(tx *sql.Tx) error {
		s := &step{Tx: tx, ctx: ctx, db: d, now: d.now(), prepared: map[string]*sql.Stmt{}}
		defer func() { // because the caller's transaction may go on
			for _, statement := range s.prepared {
				statement.Close()
			}
		}()
		return f(s)
	})
}

// prepare prepares a statement once for many rows. The end of the call is noticed between two of
// them, because watching it during each costs as much as the row.
func (s *step) prepare(text string) (*sql.Stmt, error) {
	if s.prepared[text] == nil {
		statement, err := s.PrepareContext(context.WithoutCancel(s.ctx), s.db.sql(text))
		if err != nil {
			return nil, err
		}
		s.prepared[text] = statement
	}
	return s.prepared[text], s.ctx.Err()
}

// change runs a statement and returns how many rows it has changed. See bind for its arguments.
func (s *step) change(text string, args ...any) (int64, error) {
	bound := bind(rows.Exec(text, args...), s.now)
	if bound.Err != nil {
		return 0, bound.Err
	}
	statement, err := s.prepare(bound.Text)
	if err != nil {
		return 0, err
	}
	result, err := statement.ExecContext(context.WithoutCancel(s.ctx), bound.Args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// byID reads a row by its id. ok is false if there is none.
func byID[T any](s *step, text string, id int64, read func(scan.Row, *T) error) (row T, ok bool, err error) {
	statement, err := s.prepare(text)
	if err == nil {
		err = read(statement.QueryRowContext(context.WithoutCancel(s.ctx), id), &row)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return row, false, nil
	}
	return row, err == nil, err
}

// inTx calls f in a transaction and commits it, unless f returns an error or panics. The
// end of wait ends the wait for the write lock. The end of life rolls the transaction back.
func (d *database) inTx(wait, life context.Context, f func(tx *sql.Tx) error) error {
	if d.bound != nil {
		return d.bound.savepoint(wait, f)
	}
	life, release := context.WithCancel(life)
	defer release()
	stop := context.AfterFunc(wait, release)
	tx, err := d.pool.BeginTx(life, nil)
	if !stop() { // life has ended with the wait
		return fmt.Errorf("wait for the write lock of %s, which another transaction holds: %w", d.path, wait.Err())
	}
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	defer tx.Rollback() // does nothing after a commit
	if err := f(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// boundTx is the transaction that a store of WithTx works in.
type boundTx struct {
	tx      *sql.Tx
	library library       // that tx must be of
	turn    chan struct{} // full during a call, because savepoints are nested
}

// savepoint calls f and undoes what it did if it returns an error or panics.
func (b *boundTx) savepoint(ctx context.Context, f func(tx *sql.Tx) error) (err error) {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := b.check(); err != nil {
		return err
	}
	if err := b.library.check(b.tx); err != nil {
		return err
	}
	if err := b.exec("SAVEPOINT waybill_step"); err != nil {
		return fmt.Errorf("begin a savepoint: %w", err)
	}
	kept := false
	defer func() { // also if f panics
		if kept {
			return
		}
		if undo := errors.Join(b.exec("ROLLBACK TO waybill_step"), b.exec("RELEASE waybill_step")); undo != nil {
			err = errors.Join(err, fmt.Errorf("undo the call: %w", undo))
		}
	}()
	if err := f(b.tx); err != nil {
		return err
	}
	if err := b.exec("RELEASE waybill_step"); err != nil {
		return fmt.Errorf("release a savepoint: %w", err)
	}
	kept = true
	return nil
}

// check returns an error if the transaction is over. SQLite rolls one back when the disk
// is full, for example, and would then commit each further statement by itself. BEGIN
// succeeds only outside of a transaction.
func (b *boundTx) check() error {
	err := b.exec("BEGIN")
	if err == nil {
		err = b.exec("ROLLBACK")
	} else if !errors.Is(err, sql.ErrTxDone) {
		return nil
	}
	return errors.Join(fmt.Errorf("%w: it was ended before its commit", store.ErrTxUnusable), err)
}

func (b *boundTx) exec(statement string) error {
	_, err := b.tx.ExecContext(context.Background(), statement)
	return err
}

// queries is a pool or a transaction.
type queries interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// reader returns what reads outside of a step.
func (d *database) reader() queries {
	if d.bound != nil {
		return d.bound.tx
	}
	return d.pool
}
