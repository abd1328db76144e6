package postgres

import (
	"context"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// lockHolders returns the transactions that lock a table of the namespace, as in "3/17,5/2". After an error it returns
// none, so the next try only waits a little longer.
func (o *operations) lockHolders(ctx context.Context) string {
	const holdersSQL = `
SELECT DISTINCT virtualtransaction FROM pg_locks JOIN pg_class AS c ON c.oid = relation
  JOIN pg_namespace AS n ON n.oid = relnamespace WHERE granted AND nspname = $1::text`
	var holders []string
	_ = o.within(ctx, func(ctx context.Context) error {
		return runUnprepared(ctx, o.pool, query(&holders, scan.One, holdersSQL, o.namespace))
	})
	return strings.Join(holders, ",")
}

// lockBusyTables returns the SQL that goes before a step. The first try has none, because the step's own shorter waits
// are enough on a quiet database.
func lockBusyTables(namespace schema.Postgres, format int, t tries) string {
	if t.try == 1 {
		return ""
	}
	return namespace.TryLock(format, t.try-2, t.holders)
}
