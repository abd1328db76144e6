package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// step is the transaction of one call. It changes rows one by one, by primary key. There is no
// server that could save round trips, and SQLite plans such a statement in one way only, while it
// may read the whole table for each row of a join.
type step struct {
	*sql.Tx
	ctx context.Context
	db  *database
	now int64 // read under the write lock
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
	ctx, leave, err := d.takeTurn(ctx)
	defer leave()
	if err != nil {
		return err
	}
	return d.inTx(ctx, ctx, func(tx *sql.Tx) error {
		return f(&step{Tx: tx, ctx: ctx, db: d, now: d.now()})
	})
}

// execute runs a statement without rows. See bind for its arguments. The end of the call is noticed between two
// statements, because watching it during each costs as much as the row.
func (s *step) execute(text string, args ...any) (sql.Result, error) {
	bound := bind(sqldb.Exec(text, args...), s.now)
	if err := cmp.Or(bound.Err, s.ctx.Err()); err != nil {
		return nil, err
	}
	return s.ExecContext(context.WithoutCancel(s.ctx), s.db.sql(bound.Text), prepared(bound.Args)...)
}

// changeRow runs a statement for one row, and reports whether it has changed the row.
func (s *step) changeRow(text string, args ...any) (changed bool, err error) {
	result, err := s.execute(text, args...)
	if err != nil {
		return false, err
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// readRow runs a statement that returns one row or none.
func readRow[T any](s *step, read func(scan.Row, *T) error, text string, args ...any) (row T, found bool, err error) {
	var all []T
	if err := readRows(s, &all, read, text, args...); err != nil || len(all) == 0 {
		return row, false, err
	}
	return all[0], true, nil
}

// readRows adds the rows of a statement to a list. Like execute, it is never interrupted, so it must not take long.
func readRows[T any](s *step, into *[]T, read func(scan.Row, *T) error, text string, args ...any) error {
	statement := sqldb.Query(into, read, text, args...)
	statement.Reset, statement.Err = func() {}, s.ctx.Err()
	return s.db.query(context.WithoutCancel(s.ctx), s, bind(statement, s.now))
}

func (d *database) Read(ctx context.Context, statements ...sqldb.Statement) error {
	now := d.now()
	for _, statement := range statements {
		if err := d.read(ctx, bind(statement, now)); err != nil {
			return err
		}
	}
	return nil
}

func (d *database) read(ctx context.Context, statement sqldb.Statement) error {
	if statement.Long {
		d = d.searching()
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	ctx, leave, err := d.takeTurn(ctx)
	defer leave()
	if err != nil {
		return err
	}
	from, err := d.reader()
	if err != nil {
		return err
	}
	return d.query(ctx, from, statement)
}

func (d *database) Write(ctx context.Context, statements ...sqldb.Statement) error {
	return d.step(ctx, func(s *step) error { return s.run(statements...) })
}

func (d *database) WriteAndNotify(ctx context.Context, lane string, statements ...sqldb.Statement) error {
	return d.step(ctx, func(s *step) error { return stepWriter{s}.WriteAndNotify(ctx, lane, statements...) })
}

func (d *database) WriteInSteps(ctx context.Context, f func(context.Context, sqldb.Writer) error) error {
	return d.step(ctx, func(s *step) error { return f(s.ctx, stepWriter{s}) })
}

// stepWriter is a step as a sqldb.Writer. It uses the context of the step, which has the timeout.
type stepWriter struct{ step *step }

func (w stepWriter) Write(_ context.Context, statements ...sqldb.Statement) error {
	return w.step.run(statements...)
}

func (w stepWriter) WriteAndNotify(ctx context.Context, lane string, statements ...sqldb.Statement) error {
	w.step.db.notifier.add(lane)
	return w.Write(ctx, statements...)
}

// run runs statements in order.
func (s *step) run(statements ...sqldb.Statement) error {
	for _, statement := range statements {
		if err := s.runOne(statement); err != nil {
			return err
		}
	}
	return nil
}

func (s *step) runOne(statement sqldb.Statement) error {
	if statement.Each != nil {
		return s.db.query(s.ctx, s, bind(statement, s.now))
	}
	if statement.Err != nil {
		return statement.Err
	}
	_, err := s.execute(statement.Text, statement.Args...)
	return err
}

// query runs a statement from bind.
func (d *database) query(ctx context.Context, from queries, statement sqldb.Statement) error {
	if statement.Err != nil {
		return statement.Err
	}
	statement.Text, statement.Args = d.sql(statement.Text), prepared(statement.Args)
	return eachRow(ctx, from, statement)
}

// bind supplies @now, replaces the names of parameters by numbers, and converts the values to what the
// tables hold.
func bind(s sqldb.Statement, now int64) sqldb.Statement {
	if s.Err != nil {
		return s
	}
	args := slices.Clone(s.Args)
	if strings.Contains(s.Text, "@now") && !slices.ContainsFunc(args, hasNow) {
		args = append(args, named.Args{"now": now})
	}
	s.Text, s.Args, s.Err = named.SQLite.Bind(s.Text, args)
	for i, value := range s.Args {
		switch value := value.(type) {
		case time.Time:
			s.Args[i] = value.UnixMicro()
		case *time.Time:
			if value != nil {
				s.Args[i] = value.UnixMicro()
			}
		case []string:
			s.Args[i] = jsonArray(value)
		case []int64:
			s.Args[i] = jsonArray(value)
		}
	}
	return s
}

func hasNow(arg any) bool {
	values, _ := arg.(named.Args)
	_, found := values["now"]
	return found
}

// queries is a pool or a transaction.
type queries interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// reader returns what reads outside of a step.
func (d *database) reader() (queries, error) {
	switch {
	case d.bound == nil:
		return d.pool, nil
	case d.bound.tx == nil:
		return nil, store.ErrNoTx
	}
	return d.bound.tx, nil
}

// collect returns all rows of a query. Its text must have the names of the store's tables: see database.sql.
func collect[T any](
	ctx context.Context, from queries, read func(scan.Row, *T) error, text string, args ...any,
) (all []T, err error) {
	text, args, err = named.SQLite.Bind(text, args)
	if err != nil {
		return nil, err
	}
	if err := eachRow(ctx, from, sqldb.Query(&all, read, text, prepared(args)...)); err != nil {
		return nil, err
	}
	return all, nil
}

func eachRow(ctx context.Context, from queries, statement sqldb.Statement) error {
	result, err := from.QueryContext(ctx, statement.Text, statement.Args...)
	if err != nil {
		return err
	}
	defer result.Close()
	statement.Reset()
	for result.Next() {
		if err := statement.Each(result); err != nil {
			return err
		}
	}
	return result.Err()
}

// jsonArray puts a list into one parameter, for json_each.
func jsonArray[T any](values []T) string {
	if values == nil {
		values = []T{}
	}
	text, _ := json.Marshal(values) // cannot fail on strings and numbers
	return string(text)
}

// micros returns a time as the tables hold it.
func micros(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMicro()
}

// orNull stores the zero value as NULL.
func orNull[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}
