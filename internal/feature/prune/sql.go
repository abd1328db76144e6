package prune

import (
	"strconv"

	"github.com/waybill-go/waybill/internal/feature/failure"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database.
type statements struct {
	// oldest returns when the oldest events without a service were last changed, and their own Keep,
	// if nothing else has kept them.
	oldest string
	relays string // returns what each one reports

	// These return a candidate for the events with the @ids, and for those after @after up to @until.
	failedAmong, failedBetween string
	// endsOfFailures return the service, the own Keep, the headers and the time of the oldest and the newest failure of @receiver.
	endsOfFailures [2]string
}

// dialect has the parts in which the databases differ.
type dialect struct {
	prefix       string
	inIDs        string
	bigint, text string // casts
	historyOf    string // the table, with the index for an event
	failures     string // the table and the condition for the index of failed deliveries
	isUnhandled  string
}

func statementsFor(d dialect) *statements {
	candidates := `
SELECT id, COALESCE(service, ''),
       keep_seconds IS NULL AND (SELECT 1 FROM ` + d.historyOf + ` AND ` + d.isUnhandled + ` LIMIT 1) IS NOT NULL,
       COALESCE((SELECT max(ended_at) FROM ` + d.historyOf + `), recorded_at)
  FROM ` + d.prefix + `event AS e WHERE id `
	end := func(order string) string {
		return `
SELECT COALESCE(service, ''), COALESCE(keep_seconds, 0), CASE WHEN keep_seconds > 0 THEN COALESCE(headers` + d.text + `, '') ELSE '' END, ended_at
  FROM (SELECT event_id, ended_at FROM ` + d.failures + ` AND receiver = @receiver` + d.text + ` ORDER BY delivery_id ` + order + ` LIMIT 1) AS h
  JOIN ` + d.prefix + `event AS e ON e.id = event_id`
	}
	return &statements{
		relays: `SELECT queue FROM ` + d.prefix + `process WHERE kind = 'relay'`,
		oldest: `
SELECT COALESCE((SELECT max(ended_at) FROM ` + d.prefix + `history WHERE event_id = e.id), recorded_at), COALESCE(keep_seconds, 0)
  FROM (SELECT id, recorded_at, service, keep_seconds FROM ` + d.prefix + `event ORDER BY id LIMIT 1000) AS e
 WHERE service IS NULL
   AND NOT EXISTS (SELECT 1 FROM ` + d.prefix + `delivery WHERE event_id = e.id)
   AND NOT EXISTS (SELECT 1 FROM ` + d.prefix + `history WHERE event_id = e.id AND outcome = 'failed')`,

		failedAmong:    candidates + d.inIDs,
		failedBetween:  candidates + `> @after` + d.bigint + ` AND id <= @until` + d.bigint + ` ORDER BY id LIMIT ` + strconv.Itoa(maxCandidates),
		endsOfFailures: [2]string{end(`ASC`), end(`DESC`)},
	}
}

var feature = sqldb.NewFeature("prune",
	statementsFor(dialect{
		prefix: "waybill.", inIDs: `= ANY(@ids::bigint[])`, bigint: `::bigint`, text: `::text`,
		historyOf:   `waybill.history AS h WHERE event_id = e.id`,
		failures:    `waybill.history WHERE outcome = 'failed' AND retried_at IS NULL`,
		isUnhandled: `outcome || '' = 'failed' AND retried_at IS NULL AND NOT ` + failure.PostgresIsHandled,
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: `IN (@ids)`,
		historyOf:   `waybill_history AS h FORCE INDEX (by_event) WHERE event_id = e.id`,
		failures:    `waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1`,
		isUnhandled: `is_failed = 1 AND NOT ` + failure.MySQLIsHandled,
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: `IN (SELECT value FROM json_each(@ids))`,
		historyOf:   `waybill_history AS h INDEXED BY waybill_history_event WHERE event_id = e.id`,
		failures:    `waybill_history INDEXED BY waybill_history_failed WHERE outcome = 'failed' AND retried_at IS NULL`,
		isUnhandled: `outcome = 'failed' AND retried_at IS NULL AND NOT ` + failure.SQLiteIsHandled,
	}),
)
