package unmatched

import "github.com/waybill-go/waybill/internal/base/stored"

// MySQLMarks is Fire's statement.
const MySQLMarks = `INSERT INTO waybill_unmatched (event_id, name, service, recorded_at, given_to, given_hash) VALUES @rows`

var mysql = dialect{
	prefix: "waybill_", now: `@now`,
	inIDs: `IN (@ids)`, inNames: `receiver IN (@names)`,
	byGroup: `waybill_unmatched AS m FORCE INDEX (by_group)`, byEvent: `waybill_unmatched AS m FORCE INDEX (PRIMARY)`,
	deliveries: `waybill_delivery FORCE INDEX (by_event)`, history: `waybill_history FORCE INDEX (by_event)`,
	firstOfGroups: `(
       SELECT receiver AS of_receiver, min(event_id) AS first_id FROM waybill_unmatched FORCE INDEX (by_group)
        GROUP BY ` + groupColumns + `) AS f
  STRAIGHT_JOIN waybill_unmatched AS m FORCE INDEX (PRIMARY) ON event_id = first_id AND receiver = of_receiver`,
	forUpdate: ` FOR UPDATE`, insert: `INSERT IGNORE INTO `, deleteFrom: `DELETE m FROM `,
	ownKey: stored.MicrosOwnKey,
}
