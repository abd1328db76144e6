package missed

import (
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

const (
	mysqlNewestEvent = `SELECT COALESCE(max(id), 0) FROM waybill_event`
	mysqlEventIDs    = `SELECT id FROM waybill_event FORCE INDEX (PRIMARY) WHERE id > @after AND id <= @until ORDER BY id LIMIT @n`
	mysqlWatches     = `SELECT receiver, kind, event, names, checked_id FROM waybill_watch`
	mysqlIntoMissed  = `INSERT IGNORE INTO waybill_missed (receiver, kind, event_id, event, recorded_at, confirmed)`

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

// mysqlRoutes has one event in each list, because MariaDB cuts a long aggregate. events is a condition on the event e.
func mysqlRoutes(events string) string {
	events = ` WHERE e.suppressed IS NULL AND ` + events
	of := func(table string) string {
		return `
SELECT DISTINCT 0, receiver, NULL, target = '', CONCAT(_binary'[', event_id, _binary']')
  FROM waybill_event AS e FORCE INDEX (PRIMARY) STRAIGHT_JOIN ` + table + ` ON event_id = e.id` + events
	}
	return `SELECT id, name, recorded_at, false, '' FROM waybill_event AS e FORCE INDEX (PRIMARY)` + events +
		` UNION ALL ` + of(mysqlDeliveryByEvent) + ` UNION ALL ` + of(mysqlHistoryByEvent)
}

var mysql = Statements{
	lists: asRows{},
	firing: func(newest *[]int64, _ *[]string) []sqldb.Statement {
		read := sqldb.Query(newest, scan.One, mysqlNewestEvent)
		read.Uncommitted = true
		return []sqldb.Statement{read}
	},
	moveHorizon: (*horizon).lookAtEvents,

	Watches: mysqlWatches,
	AddWatches: `
INSERT INTO waybill_watch (receiver, kind, event, names, checked_id) VALUES @watches
    ON DUPLICATE KEY UPDATE names = VALUES(names)`,
	RemoveWatches: `DELETE FROM waybill_watch WHERE (receiver, kind, event) IN (@watches)`,
	Advance: `
UPDATE waybill_watch SET checked_id = @to WHERE checked_id = @from AND (receiver, kind, event) IN (@watches);
SELECT true FROM (SELECT row_number() OVER () AS n FROM waybill_watch) AS numbers WHERE n <= ROW_COUNT()`,
	Poll: mysqlNewestEvent,

	StepEnd: `
SELECT LEAST(@until,
       COALESCE((SELECT min(id) FROM waybill_event WHERE id > @after) + @events - 1, @until),
       COALESCE((SELECT event_id FROM ` + mysqlDeliveryByEvent + ` WHERE event_id > @after AND event_id <= @until
                  ORDER BY event_id LIMIT 1 OFFSET @rows), @until),
       COALESCE((SELECT event_id FROM ` + mysqlHistoryByEvent + ` WHERE event_id > @after AND event_id <= @until
                  ORDER BY event_id LIMIT 1 OFFSET @rows), @until))`,
	RoutesOfRange: mysqlRoutes(`e.id > @after AND e.id <= @until`),
	RoutesOfIDs:   mysqlRoutes(`e.id IN (@ids)`),
	WatchesBehind: mysqlWatches + ` AS w
 WHERE checked_id < @event AND (
       SELECT count(*) FROM waybill_missed FORCE INDEX (by_confirmation)
        WHERE confirmed = false AND receiver = w.receiver) < @unconfirmed`,
	Record: mysqlIntoMissed + ` VALUES @misses`,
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
