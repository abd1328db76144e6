package aside

import "github.com/waybill-go/waybill/internal/storage/sqldb"

// For mysqlUnindexed, see stopsAtItsEnd in package store/mysql.
const mysqlUnindexed = `max_attempts >= 0`

var mysql = statements{
	find: `
SELECT d.id, receiver, name, version FROM waybill_delivery AS d FORCE INDEX (by_retry)
 STRAIGHT_JOIN waybill_event AS e FORCE INDEX (PRIMARY) ON e.id = event_id
 WHERE retrying = 1 AND receiver IN (@receivers) AND ` + isAside + `@now`,
	wake: sqldb.Selection{
		Table: "waybill_delivery", Unindexed: mysqlUnindexed,
		Find:      `SELECT id FROM waybill_delivery FORCE INDEX (PRIMARY) WHERE id IN (@rows) AND @visible`,
		Condition: `status = 'pending' AND ` + isAside + `@now`,
	}.Change(`UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET available_at = @now WHERE id IN (@locked) AND ` + mysqlUnindexed),
}
