package missed

import (
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

const (
	sqliteNewestEvent = `SELECT COALESCE((SELECT seq FROM sqlite_sequence WHERE name = /*name*/'waybill_event'), 0)`
	sqliteWatches     = `SELECT receiver, kind, event, names, checked_id FROM waybill_watch`

	sqliteGivenWatches = `(receiver, kind, event) IN (
       SELECT json_extract(value, '$.receiver'), json_extract(value, '$.kind'), json_extract(value, '$.event')
         FROM json_each(@watches))`

	// These two have events that are not suppressed. LIMIT 1 keeps the search by id after an ANALYZE of a small table.
	sqliteEventsOfRange = `(
       SELECT id, name, recorded_at FROM waybill_event
        WHERE id > @after AND id <= @until AND suppressed IS NULL)`
	sqliteGivenEvents = `(
       SELECT value AS id, (SELECT name FROM waybill_event WHERE id = value LIMIT 1) AS name,
              (SELECT recorded_at FROM waybill_event WHERE id = value LIMIT 1) AS recorded_at
         FROM json_each(@ids) WHERE (SELECT suppressed IS NULL FROM waybill_event WHERE id = value LIMIT 1))`

	// The planner could choose a scan after an ANALYZE of small tables.
	sqliteDeliveryByEvent = `waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1`
	sqliteHistoryByEvent  = `waybill_history INDEXED BY waybill_history_event`

	// These three describe the row m of waybill_missed.
	sqliteRepairsMiss = `(m.kind = 'unmatched' OR receiver IN (SELECT value FROM json_each(@names)))`
	sqliteDelivered   = `(
       EXISTS (SELECT * FROM ` + sqliteDeliveryByEvent + `
                WHERE event_id = m.event_id AND ` + sqliteRepairsMiss + `) OR
       EXISTS (SELECT * FROM ` + sqliteHistoryByEvent + `
                WHERE event_id = m.event_id AND ` + sqliteRepairsMiss + `))`
	sqlitePruned = `NOT EXISTS (
       SELECT * FROM waybill_event WHERE id = m.event_id AND typeof(payload) <> 'null' AND suppressed IS NULL)`
)

// sqliteOpenMisses selects the misses of one kind that are a problem.
func sqliteOpenMisses(kind string) string {
	return `SELECT * FROM waybill_missed AS m
 WHERE receiver = @receiver AND kind = ` + kind + ` AND confirmed AND (kind = 'unordered' OR NOT ` + sqliteDelivered + `)`
}

// sqliteRoutes returns a row for each receiver and not for each delivery, because there can be 200 of those for
// an event. events has the events, and condition compares an id with theirs.
func sqliteRoutes(events, condition string) string {
	return `
SELECT id, name, recorded_at, false, '' FROM ` + events + `
 UNION ALL
SELECT 0, receiver, NULL, keyless, json_group_array(event_id)
  FROM (SELECT event_id, receiver, target = '' AS keyless FROM ` + sqliteDeliveryByEvent + ` WHERE event_id ` + condition + `
         UNION ALL
        SELECT event_id, receiver, target = '' FROM ` + sqliteHistoryByEvent + ` WHERE event_id ` + condition + `)
 GROUP BY receiver, keyless`
}

// SQLite has the statements for SQLite.
var SQLite = Statements{
	lists: asJSON{},
	// There is one writer at a time, so no open transaction has an older id.
	firing: func(newest *[]int64, _ *[]string) []sqldb.Statement {
		return []sqldb.Statement{sqldb.Query(newest, scan.One, sqliteNewestEvent)}
	},
	moveHorizon: (*horizon).lookAtTransactions,

	Watches: sqliteWatches,
	AddWatches: `
INSERT INTO waybill_watch (receiver, kind, event, names, checked_id)
SELECT json_extract(value, '$.receiver'), json_extract(value, '$.kind'), json_extract(value, '$.event'),
       json_extract(value, '$.names'), @checked
  FROM json_each(@watches) WHERE true
    ON CONFLICT (receiver, kind, event) DO UPDATE SET names = excluded.names`,
	RemoveWatches: `DELETE FROM waybill_watch WHERE ` + sqliteGivenWatches,
	Advance: `
UPDATE waybill_watch SET checked_id = @to WHERE checked_id = @from AND ` + sqliteGivenWatches + ` RETURNING true`,
	Poll: sqliteNewestEvent,

	StepEnd: `
SELECT min(until,
       COALESCE((SELECT event_id FROM ` + sqliteDeliveryByEvent + ` WHERE event_id > @after AND event_id <= until
                  ORDER BY event_id LIMIT 1 OFFSET @rows), until),
       COALESCE((SELECT event_id FROM ` + sqliteHistoryByEvent + ` WHERE event_id > @after AND event_id <= until
                  ORDER BY event_id LIMIT 1 OFFSET @rows), until))
  FROM (SELECT min(@until, COALESCE(first + @events - 1, @until)) AS until
          FROM (SELECT min(id) AS first FROM waybill_event WHERE id > @after))`,
	RoutesOfRange: sqliteRoutes(sqliteEventsOfRange, `BETWEEN @after + 1 AND @until`),
	// It leaves out an event that is being deleted, because each batch of the prune would read its whole history.
	RoutesOfIDs: sqliteRoutes(sqliteGivenEvents, `IN (SELECT id FROM `+sqliteGivenEvents+`)`),
	WatchesBehind: sqliteWatches + ` AS w
 WHERE checked_id < @event AND (
       SELECT count(*) FROM waybill_missed INDEXED BY waybill_missed_unconfirmed
        WHERE receiver = w.receiver AND NOT confirmed) < @unconfirmed`,
	Record: `
INSERT OR IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT json_extract(value, '$.receiver'), json_extract(value, '$.kind'), json_extract(value, '$.event_id'),
       json_extract(value, '$.event'), json_extract(value, '$.recorded_at'), @confirmed
  FROM json_each(@misses)`,
	RecordByID: `
INSERT OR IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', @kind, id, name, recorded_at, true FROM ` + sqliteGivenEvents + `
 WHERE name NOT IN (SELECT event FROM waybill_missed WHERE receiver = '' AND kind = 'expected') RETURNING event`,

	// It finds each receiver by one step in the index, because one can have millions of rows.
	Receivers: `
WITH RECURSIVE found (name) AS (
    SELECT min(receiver) FROM waybill_missed
     UNION ALL
    SELECT (SELECT min(receiver) FROM waybill_missed WHERE receiver > name) FROM found WHERE name IS NOT NULL
)
SELECT name FROM found WHERE name IS NOT NULL`,
	Confirm: `
UPDATE waybill_missed INDEXED BY waybill_missed_unconfirmed SET confirmed = true
 WHERE receiver IN (SELECT value FROM json_each(@receivers)) AND NOT confirmed`,
	Read: `
SELECT kind, event_id, event, recorded_at, ` + sqlitePruned + ` FROM (
       SELECT * FROM (` + sqliteOpenMisses(`'missed'`) + ` ORDER BY event_id LIMIT @n) UNION
       SELECT * FROM (` + sqliteOpenMisses(`'missed'`) + ` ORDER BY event_id DESC LIMIT @n) UNION
       SELECT * FROM (` + sqliteOpenMisses(`'unmatched'`) + ` ORDER BY event_id LIMIT @n) UNION
       SELECT * FROM (` + sqliteOpenMisses(`'unmatched'`) + ` ORDER BY event_id DESC LIMIT @n) UNION
       SELECT * FROM (` + sqliteOpenMisses(`'unordered'`) + ` ORDER BY event_id LIMIT @n) UNION
       SELECT * FROM (` + sqliteOpenMisses(`'unordered'`) + ` ORDER BY event_id DESC LIMIT @n)) AS m`,
	Delivered: `
SELECT event_id, ` + sqliteDelivered + ` FROM waybill_missed AS m
 WHERE receiver = @receiver AND kind = @kind AND event_id > @after ORDER BY event_id LIMIT @n`,
	Dismissed: `
SELECT event_id FROM (` + sqliteOpenMisses(`@kind`) + `) AS m
 WHERE event_id > @after AND recorded_at <= @until AND @event IN ('', event)
   AND (kind <> 'missed' OR (` + sqlitePruned + `) = @pruned)
 ORDER BY event_id LIMIT @n`,
	Delete: `
DELETE FROM waybill_missed
 WHERE receiver = @receiver AND kind = @kind AND event_id IN (SELECT value FROM json_each(@ids))`,
}
