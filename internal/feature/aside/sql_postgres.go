package aside

import "github.com/waybill-go/waybill/internal/storage/sqldb"

var postgres = statements{
	find: `
SELECT d.id, receiver, name, version FROM waybill.delivery AS d
 CROSS JOIN LATERAL (SELECT name, version FROM waybill.event WHERE id = event_id OFFSET 0) AS e
 WHERE status = 'pending' AND last_error <> '' AND receiver = ANY(@receivers::text[]) AND ` + isAside + `now()`,
	// With status = 'pending', old statistics could make the planner read the whole index of due rows.
	wake: sqldb.Plain(`
UPDATE waybill.delivery SET available_at = now()
 WHERE id = ANY(ARRAY(
       SELECT id FROM waybill.delivery WHERE id = ANY(@rows::bigint[]) AND status <> 'claimed' AND ` + isAside + `now()
          FOR UPDATE SKIP LOCKED))
RETURNING id`),
}
