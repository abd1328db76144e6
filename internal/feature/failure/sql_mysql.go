package failure

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.MySQL, &mysql) }

var mysql = statements{
	retention: `SELECT COALESCE(keep_seconds, 0), COALESCE(headers, '') FROM waybill_event WHERE id = @id`,
	unreceived: `
SELECT receiver, count(*), min(ended_at), max(delivery_id) FROM waybill_history FORCE INDEX (by_failure)
 WHERE is_failed = 1 AND instr(error, @phrase) > 0
 GROUP BY receiver ORDER BY receiver`,
}
