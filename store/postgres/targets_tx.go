package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
)

// withTargetsTx adds the transaction for targets functions. A relay calls them in a pgx.Tx, and Fire in the caller's
// transaction. That one becomes a pgx.Tx too, so that one function works in both places.
func withTargetsTx(ctx context.Context, handle any) context.Context {
	if conn, ok := handle.(sqlConn); ok {
		handle = targetsTx{conn: conn}
	}
	tx, _ := handle.(waybill.Tx)
	return txchain.ForTargets(ctx, tx)
}

// targetsTx is a transaction of database/sql with the methods of pgx.Tx that run one statement.
type targetsTx struct {
	pgx.Tx // nil: Conn and LargeObjects cannot return an error, and so they panic
	conn   sqlConn
}

var errOnlyQueries = errors.New("the transaction of Fire is one of database/sql: use only Query, QueryRow and Exec")

func (targetsTx) Begin(context.Context) (pgx.Tx, error) { return nil, errOnlyQueries }
func (targetsTx) Commit(context.Context) error          { return errOnlyQueries }
func (targetsTx) Rollback(context.Context) error        { return errOnlyQueries }

func (targetsTx) CopyFrom(context.Context, pgx.Identifier, []string, pgx.CopyFromSource) (int64, error) {
	return 0, errOnlyQueries
}

func (targetsTx) Prepare(context.Context, string, string) (*pgconn.StatementDescription, error) {
	return nil, errOnlyQueries
}

func (targetsTx) SendBatch(context.Context, *pgx.Batch) pgx.BatchResults {
	return refusedBatch{err: errOnlyQueries}
}

type refusedBatch struct {
	pgx.BatchResults // nil, because pgx adds methods
	err              error
}

func (b refusedBatch) Exec() (pgconn.CommandTag, error) { return pgconn.CommandTag{}, b.err }
func (b refusedBatch) Query() (pgx.Rows, error)         { return &targetsRows{err: b.err}, b.err }
func (b refusedBatch) QueryRow() pgx.Row                { return firstRow{&targetsRows{err: b.err}} }
func (b refusedBatch) Close() error                     { return b.err }

// SQLConn is the method of waybill.FromSQL.
func (t targetsTx) SQLConn() any { return t.conn }

func (t targetsTx) Exec(ctx context.Context, text string, args ...any) (pgconn.CommandTag, error) {
	text, args, err := forDatabaseSQL(ctx, text, args)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	result, err := t.conn.ExecContext(ctx, text, args...)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	affected, err := result.RowsAffected()
	return pgconn.NewCommandTag(fmt.Sprint(affected)), err
}

// Query returns rows even with an error, as pgx does.
func (t targetsTx) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	rows := &targetsRows{}
	if text, args, rows.err = forDatabaseSQL(ctx, text, args); rows.err == nil {
		rows.rows, rows.err = t.conn.QueryContext(ctx, text, args...)
	}
	return rows, rows.err
}

func (t targetsTx) QueryRow(ctx context.Context, text string, args ...any) pgx.Row {
	rows, _ := t.Query(ctx, text, args...)
	return firstRow{rows}
}

type firstRow struct{ rows pgx.Rows }

func (r firstRow) Scan(into ...any) error {
	_, err := pgx.CollectOneRow(r.rows, func(row pgx.CollectableRow) (any, error) { return nil, row.Scan(into...) })
	return err
}

// forDatabaseSQL replaces what only pgx accepts: named arguments and slices.
func forDatabaseSQL(ctx context.Context, text string, args []any) (_ string, _ []any, err error) {
	if len(args) > 0 {
		if named, ok := args[0].(pgx.QueryRewriter); ok {
			text, args, err = named.RewriteQuery(ctx, nil, text, args[1:])
		}
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if _, converts := arg.(driver.Valuer); !converts && isArray(reflect.ValueOf(arg)) {
			if texts, err := textArgs(args[i : i+1]); err == nil { // otherwise the driver accepts or refuses it
				args[i] = texts[0]
			}
		}
	}
	return text, args, err
}

func isArray(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8
}

// targetsRows has the methods that pgx.CollectRows and its functions call.
type targetsRows struct {
	pgx.Rows           // nil; later versions of pgx can add methods
	rows     *sql.Rows // nil after an error of the query
	err      error
}

func (r *targetsRows) Next() bool { return r.err == nil && r.rows.Next() }

func (r *targetsRows) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.rows.Err()
}

func (r *targetsRows) Close() {
	if r.rows != nil {
		r.err = errors.Join(r.err, r.rows.Close())
	}
}

func (r *targetsRows) CommandTag() pgconn.CommandTag { return pgconn.CommandTag{} }

func (r *targetsRows) FieldDescriptions() []pgconn.FieldDescription {
	if r.rows == nil {
		return nil
	}
	names, _ := r.rows.Columns()
	return column(names, func(name string) pgconn.FieldDescription { return pgconn.FieldDescription{Name: name} })
}

// RawValues has only the right length, which pgx.RowToStructByPos checks.
func (r *targetsRows) RawValues() [][]byte { return make([][]byte, len(r.FieldDescriptions())) }

func (r *targetsRows) Values() ([]any, error) {
	values := make([]any, len(r.FieldDescriptions()))
	into := make([]any, len(values))
	for i := range values {
		into[i] = &values[i]
	}
	return values, r.Scan(into...)
}

func (r *targetsRows) Scan(into ...any) error {
	if r.rows == nil {
		return r.err
	}
	into = slices.Clone(into)
	for i, pointer := range into {
		switch pointer := pointer.(type) {
		case pgx.RowScanner:
			return pointer.ScanRow(r)
		case sql.Scanner:
		default:
			if isArray(reflect.Indirect(reflect.ValueOf(pointer))) {
				into[i] = pgtype.NewMap().SQLScanner(pointer)
			}
		}
	}
	r.err = r.rows.Scan(into...)
	return r.err
}
