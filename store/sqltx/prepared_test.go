package sqltx_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/waybill-go/waybill/store/sqltx"
)

// cutOff is a driver that loses its connection before the end of each result, which lib/pq reports when the rows close.
type cutOff struct{}

func (c cutOff) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (cutOff) Driver() driver.Driver                          { return nil }
func (c cutOff) Prepare(string) (driver.Stmt, error)          { return c, nil }
func (cutOff) Begin() (driver.Tx, error)                      { return nil, errors.ErrUnsupported }
func (cutOff) Close() error                                   { return nil }
func (cutOff) NumInput() int                                  { return 0 }
func (cutOff) Exec([]driver.Value) (driver.Result, error)     { return driver.ResultNoRows, nil }
func (cutOff) Query([]driver.Value) (driver.Rows, error)      { return cutOffRows{}, nil }

type cutOffRows struct{}

func (cutOffRows) Columns() []string              { return []string{"n"} }
func (cutOffRows) Next(into []driver.Value) error { into[0] = int64(1); return nil }
func (cutOffRows) Close() error                   { return driver.ErrBadConn }

func TestAPreparedStatementOutlivesALostConnection(t *testing.T) {
	t.Parallel()
	pool := sql.OpenDB(cutOff{})
	defer pool.Close()
	statement, err := sqltx.NewDB(pool).PrepareContext(t.Context(), "SELECT n")
	if err != nil {
		t.Fatal(err)
	}
	defer statement.Close()
	if statement.QueryRowContext(t.Context()).Scan(new(int)) == nil {
		t.Fatal("the query didn't report the lost connection")
	}
	if _, err := statement.ExecContext(t.Context()); err != nil {
		t.Error(err)
	}
}
