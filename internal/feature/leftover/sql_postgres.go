package leftover

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.Postgres, &postgres) }

var postgres = statements{
	prefix: `waybill.`,
	failed: `waybill.history WHERE outcome = 'failed' AND retried_at IS NULL`,
	newer:  `waybill.version WHERE version = '11'`,
}
