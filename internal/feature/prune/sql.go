package prune

import (
	"strconv"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database.
type statements struct {
	// oldest returns when the oldest events without a service were last changed, and their own Keep,
	// if nothing else has kept them.
	oldest string
	forget string // deletes the fact with that @kind and @name

	// These return a candidate for the events with the @ids, and for the first @limit after @after up to @until.
	failedAmong, failedBetween string
	// undeliveredFor returns the failed rows of the history that have an undelivered failure event among the events @ids.
	// It leaves out events that have already lost a part of their history, because those were judged before that.
	undeliveredFor string
	reopen         string // marks the failure events of the rows @ids as undelivered

	actionsAmong string // returns the records of actions among the events @ids, and whether their year is still running
	correctKeep  string // gives the records @ids that year as their own Keep, or none once it is over
}

// dialect has the parts in which the databases differ.
type dialect struct {
	prefix                               string
	events, yearAgo                      string // the table with its primary key, and a time
	inIDs                                string
	bigint, text                         string // casts
	isFailed                             string // a condition that doesn't select that index
	history                              string // the table h, with the index for an event
	isHandled, isUndelivered, deliveryOf string // see package failure
	isUnmatched                          string
}

const isAction = `name = '` + stored.ActionEvent + `'`

var (
	yearInSeconds = strconv.Itoa(int(ActionsKept / time.Second))
	// hasYear leaves out the records of a program's routine work, which have a shorter Keep.
	hasYear = `COALESCE(keep_seconds, ` + yearInSeconds + `) >= ` + yearInSeconds
)

func statementsFor(d dialect) *statements {
	historyOf := d.history + ` WHERE event_id = e.id`
	// The groups save looking up the failure events again for each target of an event.
	candidates := `
SELECT id, COALESCE(service, ''),
       keep_seconds IS NULL AND ((SELECT 1 FROM ` + historyOf + ` AND ` + d.isFailed + ` AND ` + failure.WasTried + `
            GROUP BY h.event_id, h.failure_event, h.failure_unreceived HAVING NOT ` + d.isHandled + ` LIMIT 1) IS NOT NULL
         OR ` + d.isUnmatched + `),
       ` + isAction + ` AND ` + hasYear + `,
       COALESCE((SELECT max(ended_at) FROM ` + historyOf + `), recorded_at)
  FROM ` + d.prefix + `event AS e WHERE id `
	undelivered := d.prefix + `event AS f
         WHERE id ` + d.inIDs + ` AND causation_id IS NOT NULL AND suppressed IS NULL AND ` + d.isUndelivered
	return &statements{
		forget: `DELETE FROM ` + d.prefix + `declaration WHERE kind = @kind` + d.text + ` AND name = @name` + d.text,
		oldest: `
SELECT COALESCE((SELECT max(ended_at) FROM ` + d.prefix + `history WHERE event_id = e.id), recorded_at), COALESCE(keep_seconds, 0)
  FROM (SELECT id, name, recorded_at, service, keep_seconds FROM ` + d.prefix + `event ORDER BY id LIMIT 1000) AS e
 WHERE service IS NULL AND NOT ` + isAction + ` AND NOT ` + d.isUnmatched + `
   AND NOT EXISTS (SELECT 1 FROM ` + d.prefix + `delivery WHERE event_id = e.id)
   AND NOT EXISTS (SELECT 1 FROM ` + d.prefix + `history WHERE event_id = e.id AND outcome = 'failed')`,

		failedAmong:   candidates + d.inIDs,
		failedBetween: candidates + `> @after` + d.bigint + ` AND id <= @until` + d.bigint + ` ORDER BY id LIMIT @limit` + d.bigint,
		undeliveredFor: `
SELECT h.id
  FROM (SELECT causation_id, name, count(*) - count(` + d.deliveryOf + `) AS unknown FROM ` + undelivered + `
         GROUP BY causation_id, name) AS gone
 CROSS JOIN ` + d.history + `
 WHERE h.event_id = gone.causation_id AND h.failure_event = gone.name AND NOT h.failure_unreceived AND ` + d.isFailed + `
   AND (gone.unknown > 0 OR h.delivery_id IN (SELECT ` + d.deliveryOf + ` FROM ` + undelivered + `))`,
		reopen: `UPDATE ` + d.prefix + `history SET failure_unreceived = NULL WHERE id ` + d.inIDs,

		actionsAmong: `SELECT id, recorded_at > ` + d.yearAgo + ` AND ` + hasYear + ` FROM ` + d.events + ` WHERE id ` + d.inIDs + ` AND ` + isAction,
		correctKeep: `
UPDATE ` + d.events + ` SET keep_seconds = CASE WHEN recorded_at > ` + d.yearAgo + ` THEN ` + yearInSeconds + ` END WHERE id ` + d.inIDs,
	}
}

var feature = sqldb.NewFeature("prune",
	statementsFor(dialect{
		prefix: "waybill.", inIDs: `= ANY(@ids::bigint[])`, bigint: `::bigint`, text: `::text`,
		events: `waybill.event`, yearAgo: `now() - ` + yearInSeconds + ` * interval '1 second'`,
		history:   `waybill.history AS h`,
		isFailed:  `outcome || '' = 'failed' AND retried_at IS NULL`,
		isHandled: failure.PostgresIsHandled, isUndelivered: failure.PostgresIsUndelivered, deliveryOf: failure.PostgresDeliveryOf,
		isUnmatched: unmatched.PostgresIsReported,
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: `IN (@ids)`,
		events: `waybill_event FORCE INDEX (PRIMARY)`, yearAgo: `@now - ` + yearInSeconds + ` * 1000000`,
		history:   `waybill_history AS h FORCE INDEX (by_event)`,
		isFailed:  `is_failed = 1`,
		isHandled: failure.MySQLIsHandled, isUndelivered: failure.MySQLIsUndelivered, deliveryOf: failure.MySQLDeliveryOf,
		isUnmatched: unmatched.MySQLIsReported,
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: `IN (SELECT value FROM json_each(@ids))`,
		events: `waybill_event NOT INDEXED`, yearAgo: `@now - ` + yearInSeconds + ` * 1000000`,
		history:   `waybill_history AS h INDEXED BY waybill_history_event`,
		isFailed:  `outcome = 'failed' AND retried_at IS NULL`,
		isHandled: failure.SQLiteIsHandled, isUndelivered: failure.SQLiteIsUndelivered, deliveryOf: failure.SQLiteDeliveryOf,
		isUnmatched: unmatched.SQLiteIsReported,
	}),
)
