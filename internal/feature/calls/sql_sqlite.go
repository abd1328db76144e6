package calls

import "github.com/waybill-go/waybill/internal/storage/sqldb"

var sqlite = dialect{
	delivery: `waybill_delivery`, event: `waybill_event`, now: `@now`,
	byDue:      ` INDEXED BY waybill_delivery_due`,
	heldAfter:  `available_at = @key AND id > @after ORDER BY id`,
	inRows:     `id IN (SELECT value FROM json_each(@rows))`,
	eventBytes: `octet_length(payload) + COALESCE(octet_length(headers), 0)`,
	update: func(assignments, condition string, _ sqldb.RowLock) sqldb.Operation {
		return sqldb.Plain(`UPDATE waybill_delivery SET ` + assignments + `
 WHERE id IN (SELECT value FROM json_each(@rows)) AND ` + condition + ` RETURNING id`)
	},
}
