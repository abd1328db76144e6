package missed

const (
	// These two describe a row of missed. OFFSET 0 keeps the planner from a join, which would read a whole table.
	postgresDelivered = `(
       EXISTS (SELECT FROM waybill.delivery AS d
                WHERE d.event_id = missed.event_id
                  AND (missed.kind = 'unmatched' OR d.receiver || '' = ANY(@names::text[])) OFFSET 0) OR
       EXISTS (SELECT FROM waybill.history AS h
                WHERE h.event_id = missed.event_id
                  AND (missed.kind = 'unmatched' OR h.receiver = ANY(@names::text[])) OFFSET 0))`
	postgresPruned = `NOT EXISTS (
       SELECT FROM waybill.event WHERE id = missed.event_id AND payload IS NOT NULL AND suppressed IS NULL OFFSET 0)`

	// postgresOpenMisses has the misses of one kind that are a problem.
	postgresOpenMisses = `waybill.missed
       WHERE receiver = @receiver::text AND kind = asked.kind AND confirmed
         AND (kind = 'unordered' OR NOT ` + postgresDelivered + `)`
)

// Postgres has the statements for PostgreSQL.
var Postgres = Statements{
	Newest: `SELECT COALESCE(max(id), 0) FROM waybill.event`,
	Names: `
SELECT name, COALESCE(service, ''), count(*) FROM waybill.event WHERE id > @after::bigint AND id <= @until::bigint GROUP BY 1, 2`,
	Unreceived: `
SELECT id, name, COALESCE(service, '') FROM waybill.event AS e
 WHERE id > @after::bigint AND id <= @until::bigint AND suppressed IS NULL
   AND (SELECT 1 FROM waybill.delivery WHERE event_id = e.id LIMIT 1) IS NULL
   AND (SELECT 1 FROM waybill.history WHERE event_id = e.id LIMIT 1) IS NULL
 ORDER BY id`,

	Watches: `SELECT receiver, names FROM waybill.watch`,
	Expect: `
INSERT INTO waybill.missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', 'expected', event_id, event, recorded_at, true FROM waybill.missed
 WHERE receiver = '' AND kind = 'unmatched' AND event_id = @id::bigint ON CONFLICT DO NOTHING`,
	RecordByID: `
INSERT INTO waybill.missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', @kind::text, id, name, recorded_at, true FROM waybill.event WHERE id = ANY(@ids::bigint[])
   AND name NOT IN (SELECT event FROM waybill.missed WHERE receiver = '' AND kind = 'expected')
    ON CONFLICT DO NOTHING RETURNING event`,

	// It finds each receiver by one step in the index, because one can have millions of rows.
	Receivers: `
WITH RECURSIVE found (name) AS (
    SELECT min(receiver) FROM waybill.missed
     UNION ALL
    SELECT (SELECT min(receiver) FROM waybill.missed WHERE receiver > name) FROM found WHERE name IS NOT NULL
)
SELECT name FROM found WHERE name IS NOT NULL`,
	Confirm: `UPDATE waybill.missed SET confirmed = true WHERE receiver = ANY(@receivers::text[]) AND NOT confirmed`,
	Read: `
SELECT asked.kind, event_id, event, recorded_at, ` + postgresPruned + `
  FROM (VALUES ('missed'), ('unordered'), ('unmatched')) AS asked (kind) CROSS JOIN LATERAL (
       (SELECT event_id, event, recorded_at FROM ` + postgresOpenMisses + ` ORDER BY event_id LIMIT @n::integer)
        UNION
       (SELECT event_id, event, recorded_at FROM ` + postgresOpenMisses + ` ORDER BY event_id DESC LIMIT @n::integer)
       ) AS missed`,
	Delivered: `
SELECT event_id, ` + postgresDelivered + ` FROM waybill.missed
 WHERE receiver = @receiver::text AND kind = @kind::text AND event_id > @after::bigint ORDER BY event_id LIMIT @n::integer`,
	Dismissed: `
SELECT event_id FROM (SELECT @kind::text) AS asked (kind) CROSS JOIN LATERAL (
       SELECT event_id FROM ` + postgresOpenMisses + `
          AND event_id > @after::bigint AND recorded_at <= @until::timestamptz AND @event::text IN ('', event)
          AND (kind <> 'missed' OR (` + postgresPruned + `) = @pruned::boolean)
        ORDER BY event_id LIMIT @n::integer) AS found
 ORDER BY event_id`,
	Delete: `
DELETE FROM waybill.missed
 WHERE receiver = @receiver::text AND kind = @kind::text AND event_id = ANY(@ids::bigint[])`,
}
