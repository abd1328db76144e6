package calls

import "github.com/waybill-go/waybill/internal/storage/sqldb"

var mysql = dialect{
	delivery: `waybill_delivery`, event: `waybill_event`, now: `@now`,
	byDue:      ` FORCE INDEX (by_due)`,
	heldAfter:  `available_at = @key AND id > @after ORDER BY id`,
	inRows:     `id IN (@rows)`,
	eventBytes: `LENGTH(payload) + COALESCE(LENGTH(headers), 0)`,
	update: func(assignments, condition string, lock sqldb.RowLock) sqldb.Operation {
		const unindexed = `max_attempts >= 0`
		return sqldb.Selection{
			Table: "waybill_delivery", Unindexed: unindexed, Condition: condition, Lock: lock,
			Find: `SELECT id FROM waybill_delivery FORCE INDEX (PRIMARY) WHERE id IN (@rows) AND @visible`,
		}.Change(`UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET ` + assignments + `, session_id = @writer
 WHERE id IN (@locked) AND ` + unindexed)
	},
}
