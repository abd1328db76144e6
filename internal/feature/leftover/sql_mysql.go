package leftover

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.MySQL, &mysql) }

var mysql = statements{
	prefix: `waybill_`,
	failed: `waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1`,
	newer:  `waybill_version WHERE version = 6`,
}
