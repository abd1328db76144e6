package failure

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.SQLite, &sqlite) }

var sqlite = statements{
	retention: `SELECT COALESCE(keep_seconds, 0), COALESCE(headers, '') FROM waybill_event WHERE id = @id`,

	unreceived: `
SELECT receiver, count(*), min(ended_at), max(delivery_id) FROM waybill_history INDEXED BY waybill_history_failed
 WHERE outcome = 'failed' AND retried_at IS NULL AND instr(error, @phrase) > 0
 GROUP BY receiver ORDER BY receiver`,
}
