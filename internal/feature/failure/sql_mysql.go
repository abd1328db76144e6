package failure

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.MySQL, &mysql) }

var mysql = statements{
	originals: `
SELECT id, COALESCE(keep_seconds, 0), COALESCE(headers, ''), COALESCE(LENGTH(payload), 0)
  FROM waybill_event FORCE INDEX (PRIMARY) WHERE id IN (@ids)`,

	unreceived: func(c columns) string {
		return `
SELECT receiver, count(*), min(ended_at), max(delivery_id) FROM waybill_history FORCE INDEX (by_failure)
 WHERE is_failed = 1 AND COALESCE(` + c.unreceived + `, instr(error, @phrase) > 0)
 GROUP BY receiver ORDER BY receiver`
	},
}
