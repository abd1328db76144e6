package unmatched

import "github.com/waybill-go/waybill/internal/base/stored"

// PostgresMarks is a part of Fire's statement, whose tables fired and written it reads. @marked has the places of the events.
const PostgresMarks = `
    INSERT INTO waybill.unmatched (event_id, name, service, recorded_at, given_to, given_hash)
    SELECT fired.id, fired.name, m.service, now(), m.given_to, m.given_hash
      FROM unnest(@marked::bigint[], @marked_services::text[], @given_to::text[], @given_hashes::bigint[])
           AS m (event, service, given_to, given_hash)
      JOIN fired ON fired.n = m.event
      JOIN written ON written.id = fired.id`

var postgres = dialect{
	prefix: "waybill.", now: `now()`,
	text: `::text`, bigint: `::bigint`, time: `::timestamptz`, boolean: `::boolean`,
	inIDs: `= ANY(@ids::bigint[])`, inNames: `receiver = ANY(@names::text[])`,
	byGroup: `waybill.unmatched AS m`, byEvent: `waybill.unmatched AS m`,
	deliveries: `waybill.delivery`, history: `waybill.history`,
	firstOfGroups: `(
       WITH RECURSIVE walk AS (
           (SELECT * FROM waybill.unmatched ORDER BY ` + groupColumns + `, event_id LIMIT 1)
            UNION ALL
           SELECT next.* FROM walk AS w CROSS JOIN LATERAL (
                  SELECT * FROM waybill.unmatched
                   WHERE (` + groupColumns + `) > (w.receiver, w.cause, w.name, w.service, w.given_hash)
                   ORDER BY ` + groupColumns + `, event_id LIMIT 1) AS next)
       SELECT * FROM walk) AS m`,
	forUpdate: ` FOR UPDATE`, insert: `INSERT INTO `, ifMissing: ` ON CONFLICT DO NOTHING`, deleteFrom: `DELETE FROM `,
	ownKey: stored.PostgresOwnKey, digestColumn: `, target_digest`, digest: `, sha256('')`,
}
