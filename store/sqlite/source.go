package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
)

// source opens connections to one database. It replaces sqlite.NewConnector, which older
// versions of the driver lack.
type source struct {
	driver driver.Driver
	name   string
}

// newSource uses the registered driver, because it has the functions that the program has added.
func newSource(name string) (source, error) {
	db, err := sql.Open("sqlite", name) // does not connect
	if err != nil {
		return source{}, err
	}
	return source{db.Driver(), name}, db.Close()
}

func (s source) Driver() driver.Driver { return s.driver }

func (s source) Connect(ctx context.Context) (driver.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return s.driver.Open(s.name)
}
