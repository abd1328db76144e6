package sqlite

import (
	"context"
	"database/sql"
	"errors"

	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// The steps of the protocol run a statement for each row, so these functions prepare it once for a step. They take
// named.Args and not any, because the maps then need no memory on the heap.

func (s *step) prepareNamed(text string, args []named.Args) (*sql.Stmt, []any, error) {
	numbered, values, err := named.SQLite.Number(text, args...)
	if err != nil {
		return nil, nil, err
	}
	statement, err := s.prepare(numbered)
	return statement, values, err
}

// execute runs a statement without rows.
func (s *step) execute(text string, args ...named.Args) (sql.Result, error) {
	statement, values, err := s.prepareNamed(text, args)
	if err != nil {
		return nil, err
	}
	return statement.ExecContext(context.WithoutCancel(s.ctx), values...)
}

// changeRow runs a statement for one row, and reports whether it has changed the row.
func (s *step) changeRow(text string, args ...named.Args) (changed bool, err error) {
	result, err := s.execute(text, args...)
	if err != nil {
		return false, err
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// readRow runs a statement that returns one row or none.
func readRow[T any](s *step, read func(scan.Row, *T) error, text string, args ...named.Args) (row T, found bool, err error) {
	statement, values, err := s.prepareNamed(text, args)
	if err == nil {
		err = read(statement.QueryRowContext(context.WithoutCancel(s.ctx), values...), &row)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return row, false, nil
	}
	return row, err == nil, err
}

// readRows adds the rows of a statement to a list.
func readRows[T any](s *step, into *[]T, read func(scan.Row, *T) error, text string, args ...named.Args) error {
	statement, values, err := s.prepareNamed(text, args)
	if err != nil {
		return err
	}
	result, err := statement.QueryContext(context.WithoutCancel(s.ctx), values...)
	if err != nil {
		return err
	}
	defer result.Close()
	for result.Next() {
		var row T
		if err := read(result, &row); err != nil {
			return err
		}
		*into = append(*into, row)
	}
	return result.Err()
}
