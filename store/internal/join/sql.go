package join

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// PostgresPlaceSQL returns the fields of a port.Place. Two servers practically never start in the same microsecond.
const PostgresPlaceSQL = `SELECT current_database()::text, extract(epoch FROM pg_postmaster_start_time())::text,
       array_to_string(current_schemas(false), ',') || ','`

const mysqlPlaceSQL = `SELECT COALESCE(DATABASE(), ''), CONCAT_WS(' ', @@hostname, @@port, @@server_id), ''`

// SQLPool is the port.Pool for a pool of database/sql.
type SQLPool struct{ DB *sql.DB }

func (p SQLPool) Locate(ctx context.Context) (place port.Place, err error) {
	// A pool for SQLite often has a single connection, so it can't be asked. A program should only have one for each file.
	if p.Engine() == "sqlite" {
		return port.Place{Database: fmt.Sprintf("SQLite pool %p", p.DB)}, nil
	}
	tx, err := p.DB.BeginTx(ctx, nil) // a proxy could send a plain query to a replica
	if err != nil {
		return place, err
	}
	defer tx.Rollback()
	var version string
	if err := tx.QueryRowContext(ctx, `SELECT version()`).Scan(&version); err != nil {
		return place, err
	}
	query := mysqlPlaceSQL
	if strings.HasPrefix(version, "PostgreSQL") {
		query = PostgresPlaceSQL
	}
	err = tx.QueryRowContext(ctx, query).Scan(&place.Database, &place.Server, &place.SearchPath)
	return place, err
}

// Engine goes by the name of the driver's type, so that this package doesn't link the drivers.
func (p SQLPool) Engine() string {
	name := strings.ToLower(fmt.Sprintf("%T", p.DB.Driver()))
	switch {
	case strings.Contains(name, "sqlite"):
		return "sqlite"
	case name == "*mysql.mysqldriver":
		return "mysql"
	case name == "*pq.driver", name == "*stdlib.driver":
		return "postgres"
	}
	return ""
}

// isOfSQL reports whether tx is from waybill.FromSQL.
func isOfSQL(tx waybill.Tx) bool {
	_, wraps := tx.(interface{ SQLConn() any })
	return wraps
}

// SQLTx returns the *sql.Tx that waybill.FromSQL was given.
func SQLTx(tx waybill.Tx) (*sql.Tx, error) { return rows.SQLTx(tx, "database/sql") }

// Field returns the field of type *T in a struct, or nil. The drivers' transactions know their pools, but don't have a
// method that returns them.
func Field[T, S any](from *S) *T {
	if from == nil {
		return nil
	}
	value := reflect.ValueOf(from).Elem()
	for i := range value.NumField() {
		if value.Field(i).Type() == reflect.TypeFor[*T]() {
			return (*T)(value.Field(i).UnsafePointer()) // Interface would panic for an unexported field
		}
	}
	return nil
}
