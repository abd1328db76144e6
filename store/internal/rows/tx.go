package rows

import (
	"database/sql"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// SQLTx returns the *sql.Tx that waybill.FromSQL was given. The remedy is for a pool in place of a transaction.
func SQLTx(tx waybill.Tx, database, remedy string) (*sql.Tx, error) {
	if tx == nil {
		return nil, store.ErrNoTx
	}
	from, ok := tx.(interface{ SQLConn() any })
	if !ok {
		return nil, fmt.Errorf("%T is not a transaction of %s: pass waybill.FromSQL(tx)", tx, database)
	}
	// sqlx, bun and GORM wrap the transaction.
	for conn := from.SQLConn(); conn != nil; conn = store.Embedded[interface{ Commit() error }](conn) {
		if callers, ok := conn.(*sql.Tx); ok && callers != nil {
			return callers, nil
		}
	}
	return nil, fmt.Errorf("%T is not a transaction: %s", from.SQLConn(), remedy)
}
