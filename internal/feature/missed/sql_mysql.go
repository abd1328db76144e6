package missed

const (
	mysqlIntoMissed = `INSERT IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)`

	mysqlDeliveryByEvent = `waybill_delivery FORCE INDEX (by_event)`
	mysqlHistoryByEvent  = `waybill_history FORCE INDEX (by_event)`

	// These three describe the row m of waybill_missed. With EXISTS, the planner could read a whole table first.
	mysqlRepairsMiss = ` WHERE event_id = m.event_id AND (m.kind = 'unmatched' OR receiver IN (@names)) LIMIT 1`
	mysqlDelivered   = `(COALESCE(
       (SELECT 1 FROM ` + mysqlDeliveryByEvent + mysqlRepairsMiss + `),
       (SELECT 1 FROM ` + mysqlHistoryByEvent + mysqlRepairsMiss + `)) IS NOT NULL)`
	mysqlPruned = `((SELECT 1 FROM waybill_event WHERE id = m.event_id AND payload IS NOT NULL AND suppressed IS NULL) IS NULL)`
)

// mysqlOpenMisses follows SELECT, for the misses of one kind that are a problem.
func mysqlOpenMisses(kind string) string {
	return ` FROM waybill_missed AS m FORCE INDEX (PRIMARY)
 WHERE receiver = @receiver AND kind = ` + kind + ` AND confirmed AND (kind = 'unordered' OR NOT ` + mysqlDelivered + `)`
}

// mysqlEnds returns the oldest and the newest misses of one kind.
func mysqlEnds(kind string) string {
	misses := `SELECT kind, event_id, event, recorded_at, ` + mysqlPruned + mysqlOpenMisses(kind)
	return `(` + misses + ` ORDER BY event_id LIMIT @n) UNION (` + misses + ` ORDER BY event_id DESC LIMIT @n)`
}

var mysql = Statements{
	Newest: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	Names: `
SELECT name, COALESCE(service, ''), count(*) FROM waybill_event WHERE id > @after AND id <= @until GROUP BY 1, 2`,
	Unreceived: `
SELECT id, name, COALESCE(service, '') FROM waybill_event AS e
 WHERE id > @after AND id <= @until AND suppressed IS NULL
   AND (SELECT 1 FROM waybill_delivery FORCE INDEX (by_event) WHERE event_id = e.id LIMIT 1) IS NULL
   AND (SELECT 1 FROM waybill_history FORCE INDEX (by_event) WHERE event_id = e.id LIMIT 1) IS NULL
 ORDER BY id`,

	Watches: `SELECT receiver, names FROM waybill_watch`,
	Expect: `
INSERT IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)
SELECT '', 'expected', event_id, event, recorded_at, true FROM waybill_missed
 WHERE receiver = '' AND kind = 'unmatched' AND event_id = @id`,
	RecordByID: mysqlIntoMissed + `
SELECT '', @kind, e.id, e.name, e.recorded_at, true FROM waybill_event AS e FORCE INDEX (PRIMARY)
  LEFT JOIN waybill_missed AS m ON m.receiver = '' AND m.kind = 'expected' AND m.event = e.name
 WHERE e.id IN (@ids) AND e.suppressed IS NULL AND m.event IS NULL;
SELECT event FROM waybill_missed WHERE receiver = '' AND kind = @kind AND event_id IN (@ids)`,

	Receivers: `SELECT DISTINCT receiver FROM waybill_missed ORDER BY receiver`,
	Confirm: `
UPDATE waybill_missed FORCE INDEX (by_confirmation) SET confirmed = true WHERE confirmed = false AND receiver IN (@receivers)`,
	Read: mysqlEnds(`'missed'`) + ` UNION ` + mysqlEnds(`'unmatched'`) + ` UNION ` + mysqlEnds(`'unordered'`),
	Delivered: `
SELECT event_id, ` + mysqlDelivered + ` FROM waybill_missed AS m FORCE INDEX (PRIMARY)
 WHERE receiver = @receiver AND kind = @kind AND event_id > @after ORDER BY event_id LIMIT @n`,
	Dismissed: `SELECT event_id` + mysqlOpenMisses(`@kind`) + `
   AND event_id > @after AND recorded_at <= @until AND @event IN ('', event)
   AND (kind <> 'missed' OR ` + mysqlPruned + ` = @pruned)
 ORDER BY event_id LIMIT @n`,
	Delete: `DELETE FROM waybill_missed WHERE receiver = @receiver AND kind = @kind AND event_id IN (@ids)`,
}
