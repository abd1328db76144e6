package unmatched

import (
	"fmt"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// SQLiteMark is Fire's statement.
const SQLiteMark = `
INSERT INTO waybill_unmatched (event_id, name, service, recorded_at, given_to, given_hash)
VALUES (@event_id, @name, @service, @now, @given_to, @given_hash)`

const sqliteByGroup = `waybill_unmatched INDEXED BY waybill_unmatched_group`

var sqlite = dialect{
	prefix: "waybill_", now: `@now`,
	inIDs: `IN (SELECT value FROM json_each(@ids))`, inNames: `+receiver IN (SELECT value FROM json_each(@names))`,
	byGroup:    `waybill_unmatched AS m INDEXED BY waybill_unmatched_group`,
	byEvent:    `waybill_unmatched AS m INDEXED BY sqlite_autoindex_waybill_unmatched_1`,
	deliveries: `waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1`,
	history:    `waybill_history INDEXED BY waybill_history_event`,
	// With >, SQLite would read the rest of the group instead of skipping it.
	firstOfGroups: `(
       WITH RECURSIVE walk AS (
           SELECT * FROM (SELECT * FROM ` + sqliteByGroup + ` ORDER BY ` + groupColumns + `, event_id LIMIT 1)
            UNION ALL
           SELECT next.* FROM walk AS w CROSS JOIN waybill_unmatched AS next
            WHERE (next.event_id, next.receiver) = (
                  SELECT event_id, receiver FROM ` + sqliteByGroup + `
                   WHERE (` + groupColumns + `) >= (w.receiver, w.cause, w.name, w.service, w.given_hash + 1)
                   ORDER BY ` + groupColumns + `, event_id LIMIT 1))
       SELECT * FROM walk) AS m`,
	insert: `INSERT OR IGNORE INTO `, deleteFrom: `DELETE FROM `,
	ownKey: stored.MicrosOwnKey, digestColumn: `, target_digest`, digest: fmt.Sprintf(`, X'%x'`, stored.TargetDigest("")),
}
