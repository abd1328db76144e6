package failure

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.SQLite, &sqlite) }

var sqlite = statements{
	originals: `
SELECT id, COALESCE(keep_seconds, 0), COALESCE(headers, ''), COALESCE(octet_length(payload), 0)
  FROM waybill_event WHERE id IN (SELECT value FROM json_each(@ids))`,

	unreceived: func(c columns) string {
		return `
SELECT receiver, count(*), min(ended_at), max(delivery_id) FROM waybill_history INDEXED BY waybill_history_failed
 WHERE outcome = 'failed' AND retried_at IS NULL AND COALESCE(` + c.unreceived + `, instr(error, @phrase) > 0)
 GROUP BY receiver ORDER BY receiver`
	},
}
