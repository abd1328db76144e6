package aside

import "github.com/waybill-go/waybill/internal/storage/sqldb"

var sqlite = statements{
	find: `
SELECT d.id, receiver, name, version FROM waybill_delivery AS d INDEXED BY waybill_delivery_retrying
 CROSS JOIN waybill_event AS e ON e.id = event_id
 WHERE status = 'pending' AND last_error <> '' AND receiver IN (SELECT value FROM json_each(@receivers)) AND ` + isAside + `@now`,
	wake: sqldb.Plain(`
UPDATE waybill_delivery NOT INDEXED SET available_at = @now
 WHERE id IN (SELECT value FROM json_each(@rows)) AND status = 'pending' AND ` + isAside + `@now
RETURNING id`),
}
