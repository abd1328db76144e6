package missed

const (
	// This has the events that are not suppressed. LIMIT 1 keeps the search by id after an ANALYZE of a small table.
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

// SQLite has the statements for SQLite.
var SQLite = Statements{
	Newest: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	Names: `
SELECT name, COALESCE(service, ''), count(*) FROM waybill_event WHERE id > @after AND id <= @until GROUP BY 1, 2`,
	Unreceived: `
SELECT id, name, COALESCE(service, '') FROM waybill_event AS e
 WHERE id > @after AND id <= @until AND suppressed IS NULL
   AND (SELECT 1 FROM waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1 WHERE event_id = e.id LIMIT 1) IS NULL
   AND (SELECT 1 FROM waybill_history INDEXED BY waybill_history_event WHERE event_id = e.id LIMIT 1) IS NULL
 ORDER BY id`,

	Watches: `SELECT receiver, names FROM waybill_watch`,
	Expect: `
INSERT OR IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', 'expected', event_id, event, recorded_at, true FROM waybill_missed
 WHERE receiver = '' AND kind = 'unmatched' AND event_id = @id`,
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
