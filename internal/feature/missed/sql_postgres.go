package missed

import (
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

const (
	// The sequence also shows events that are not committed or are deleted. Its value is null before its first use.
	postgresDrawnEvent = `COALESCE(pg_sequence_last_value(/*name*/'waybill.event_id_seq'), 0)`

	postgresWatches = `SELECT receiver, kind, event, names, checked_id FROM waybill.watch`

	postgresGivenWatches = `json_to_recordset(@watches::text::json) AS given (receiver text, kind text, event text, names json)`
	postgresGivenEvents  = `ARRAY(SELECT json_array_elements_text(@ids::text::json)::bigint)`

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

// postgresRoutes returns a row for each receiver and not for each delivery, because there can be 200 of those for
// an event. condition compares the id of an event.
func postgresRoutes(condition string) string {
	return `
SELECT id, name, recorded_at, false, '' FROM waybill.event WHERE suppressed IS NULL AND id ` + condition + `
 UNION ALL
SELECT 0, receiver, NULL, keyless, array_to_json(array_agg(event_id))::text
  FROM (SELECT event_id, receiver, target = '' AS keyless FROM waybill.delivery WHERE event_id ` + condition + `
         UNION ALL
        SELECT event_id, receiver, target = '' FROM waybill.history WHERE event_id ` + condition + `) AS has
 GROUP BY receiver, keyless`
}

// Postgres has the statements for PostgreSQL.
var Postgres = Statements{
	lists:       asJSON{},
	firing:      firingInPostgres,
	moveHorizon: (*horizon).lookAtTransactions,

	Watches: postgresWatches,
	AddWatches: `
INSERT INTO waybill.watch (receiver, kind, event, names, checked_id)
SELECT receiver, kind, event, names::text, @checked::bigint FROM ` + postgresGivenWatches + `
 ORDER BY receiver, kind, event
    ON CONFLICT (receiver, kind, event) DO UPDATE SET names = excluded.names`,
	RemoveWatches: `
DELETE FROM waybill.watch WHERE (receiver, kind, event) IN (SELECT receiver, kind, event FROM ` + postgresGivenWatches + `)`,
	// A row that is locked belongs to a relay that advances it.
	Advance: `
UPDATE waybill.watch SET checked_id = @to::bigint
 WHERE ctid = ANY(ARRAY(
       SELECT w.ctid FROM ` + postgresGivenWatches + ` JOIN waybill.watch AS w USING (receiver, kind, event)
        WHERE checked_id = @from::bigint FOR UPDATE OF w SKIP LOCKED))
RETURNING true`,
	Poll: `SELECT ` + postgresDrawnEvent + `
 WHERE has_sequence_privilege(/*name*/'waybill.event_id_seq', 'USAGE, SELECT')`,

	StepEnd: `
SELECT LEAST(until,
       (SELECT event_id FROM waybill.delivery WHERE event_id > @after::bigint AND event_id <= until
         ORDER BY event_id OFFSET @rows::integer LIMIT 1),
       (SELECT event_id FROM waybill.history WHERE event_id > @after::bigint AND event_id <= until
         ORDER BY event_id OFFSET @rows::integer LIMIT 1))
  FROM (SELECT LEAST(@until::bigint, min(id) + @events::integer - 1) FROM waybill.event WHERE id > @after::bigint
       ) AS step (until)`,
	RoutesOfRange: postgresRoutes(`BETWEEN @after::bigint + 1 AND @until::bigint`),
	// It leaves out an event that is being deleted, because each batch of the prune would read its whole history.
	RoutesOfIDs: postgresRoutes(`= ANY(ARRAY(
       SELECT id FROM waybill.event WHERE suppressed IS NULL AND id = ANY(` + postgresGivenEvents + `)))`),
	WatchesBehind: postgresWatches + `
 WHERE checked_id < @event::bigint AND NOT EXISTS (
       SELECT FROM waybill.missed WHERE receiver = watch.receiver AND NOT confirmed OFFSET @unconfirmed::integer - 1)`,
	Record: `
INSERT INTO waybill.missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT receiver, kind, event_id, event, 'epoch'::timestamptz + recorded_at * interval '1 microsecond', @confirmed::boolean
  FROM json_to_recordset(@misses::text::json)
       AS given (receiver text, kind text, event_id bigint, event text, recorded_at bigint)
    ON CONFLICT DO NOTHING`,
	RecordByID: `
INSERT INTO waybill.missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', @kind::text, id, name, recorded_at, true FROM waybill.event WHERE id = ANY(` + postgresGivenEvents + `)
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
 WHERE receiver = @receiver::text AND kind = @kind::text AND event_id = ANY(` + postgresGivenEvents + `)`,
}

func firingInPostgres(newest *[]int64, open *[]string) []sqldb.Statement {
	const newestEvent = `SELECT GREATEST(` + postgresDrawnEvent + `, max(id)) FROM waybill.event`
	// A transaction locks the sequence before it draws an id, and until its end. Transaction ids would not do: one
	// is assigned only after the draw, and each long transaction of the server would delay the check. PREPARE
	// TRANSACTION changes how pg_locks names a transaction, so all prepared ones have the same name.
	const openFires = `
SELECT CASE WHEN pid IS NULL THEN '` + Prepared + `' ELSE virtualtransaction END FROM pg_locks
 WHERE relation = /*name*/'waybill.event_id_seq'::regclass AND mode = 'RowExclusiveLock'
   AND pid IS DISTINCT FROM pg_backend_pid()
   AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
	return []sqldb.Statement{sqldb.Query(newest, scan.One, newestEvent), sqldb.Query(open, scan.One, openFires)}
}
