package failure

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.Postgres, &postgres) }

var postgres = statements{
	retention: `SELECT COALESCE(keep_seconds, 0), COALESCE(headers::text, '') FROM waybill.event WHERE id = @id::bigint`,

	unreceived: `
SELECT receiver, count(*), min(ended_at), max(delivery_id) FROM waybill.history
 WHERE outcome = 'failed' AND retried_at IS NULL AND strpos(error, @phrase::text) > 0
 GROUP BY receiver ORDER BY receiver`,
}
