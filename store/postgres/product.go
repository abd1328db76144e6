package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// otherProducts speak PostgreSQL's protocol, but lack what claims need, such as ctid and transaction ids. Fire could
// record events there that are never delivered. The key is a part of the answer to version().
var otherProducts = map[string]string{"-YB-": "YugabyteDB", "CockroachDB": "CockroachDB"}

// checkProduct must come before any other statement, because these servers can refuse even the settings of a call.
func checkProduct(ctx context.Context, conn pgxConn) error {
	var versions []string
	if err := runUnprepared(ctx, conn, query(&versions, scan.One, `SELECT version()`)); err != nil {
		return err
	}
	for mark, product := range otherProducts {
		if strings.Contains(versions[0], mark) {
			return fmt.Errorf("the server is %s, on which Waybill cannot deliver: "+
				"use PostgreSQL, or a service that docs/operate/managed-services.md lists as working", product)
		}
	}
	return nil
}

// checkServer is checkProduct for a store.
func (o *operations) checkServer(ctx context.Context) error {
	if o.tx != nil { // the store outside of the transaction has checked it
		return nil
	}
	conn, _, err := o.acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	return checkProduct(ctx, conn)
}
