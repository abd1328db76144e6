package taskrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var mysql = statements{
	find: `
(SELECT id FROM waybill_event FORCE INDEX (by_dedupe_key)
  WHERE dedupe_key BETWEEN @first AND @last AND @event IN ('', name) AND @visible ORDER BY dedupe_key DESC LIMIT @limit)
 UNION ALL
SELECT id FROM waybill_event FORCE INDEX (by_dedupe_key) WHERE dedupe_key = @ordered AND @event IN ('', name) AND @visible
 UNION ALL
SELECT event_id FROM waybill_delivery FORCE INDEX (by_unique_key_1) WHERE unique_key_1 = @unique_key AND @visible`,

	owed:       `waybill_delivery FORCE INDEX (by_due) WHERE receiver = @receiver AND `,
	failed:     `waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1 AND receiver = @receiver AND `,
	dueAgain:   `waybill_delivery FORCE INDEX (by_retry) WHERE retrying = 1 AND receiver = @receiver AND available_at <= @now`,
	conditions: conditionsInMicroseconds,

	receivers: `
SELECT receiver FROM waybill_delivery FORCE INDEX (by_due) GROUP BY status, receiver
 UNION SELECT receiver FROM waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1`,

	succeeded: `
SELECT delivery_id, COALESCE((SELECT uid FROM waybill_event WHERE id = event_id), '')
  FROM waybill_history FORCE INDEX (by_delivery)
 WHERE delivery_id IN (@ids) AND receiver = @receiver AND ` + MySQLInState(Completed),

	lastRuns: `
SELECT delivery_id, outcome, error, ended_at
  FROM (SELECT max(id) AS last_id FROM waybill_history FORCE INDEX (by_delivery)
         WHERE delivery_id IN (@ids) AND ` + runsByKind + `) AS runs
  STRAIGHT_JOIN waybill_history ON id = last_id`,

	// The lock keeps a relay from the row. Both statements find their rows by primary key.
	rewrite: `
DO (SELECT max_attempts FROM waybill_delivery WHERE id = @id FOR UPDATE);
UPDATE waybill_event SET payload = @payload, headers = @headers
 WHERE id = (SELECT event_id FROM waybill_delivery WHERE id = @id AND ` + MySQLInState(Scheduled) + `);
SELECT 1 FROM DUAL WHERE ROW_COUNT() > 0`,

	types: `
WITH tasks AS (
    SELECT receiver, status, has_error, later,
           COALESCE(IF(receiver IN (@keyed), (SELECT ` + mysqlType + ` FROM waybill_event WHERE id = event_id), NULL), target) AS type
      FROM (SELECT receiver, target, event_id, ` + stored.OwedStatus + ` AS status, last_error <> '' AS has_error,
                   ` + stored.MicrosNextAttempt + ` > @now AS later
              FROM waybill_delivery FORCE INDEX (by_due) WHERE status IN ('pending', 'claimed') AND receiver IN (@receivers)
             UNION ALL
            SELECT receiver, target, event_id, 'failed', false, false
              FROM waybill_history FORCE INDEX (by_failure) WHERE is_failed = 1 AND receiver IN (@receivers)) AS counted
)` + countByType,

	failedExamples: func(hasFailed string) string {
		return `
SELECT receiver, min(error), max(event_id) FROM waybill_history FORCE INDEX (PRIMARY)
 WHERE id > (SELECT max(id) FROM waybill_history) - 100000 AND ` + hasFailed + ` AND ended_at >= @since
   AND receiver IN (@receivers)
 GROUP BY SHA2(error, 256)` + examplesByError
	},

	// Each task in MySQL has a label.
	unlabelledOwed:     `SELECT 0 FROM DUAL WHERE false`,
	unlabelledArchived: `SELECT 0 FROM DUAL WHERE false`,

	queued: queuedSQL(`
SELECT d.id, attempts, event_id, uid, payload, headers, e.recorded_at
  FROM waybill_delivery AS d FORCE INDEX (PRIMARY) STRAIGHT_JOIN waybill_event AS e ON e.id = event_id
 WHERE d.id IN (@ids) AND status = 'claimed' AND taken_at IS NULL
   AND (SELECT sum(COALESCE(LENGTH(payload), 0) + COALESCE(LENGTH(headers), 0))
          FROM waybill_delivery AS d FORCE INDEX (PRIMARY) STRAIGHT_JOIN waybill_event AS e ON e.id = event_id
         WHERE d.id IN (@ids)) <= @max_bytes`).read,
	mayReadHistory: alwaysAllowed,

	prunedEvents: `
SELECT name, uid, headers FROM waybill_event AS e FORCE INDEX (PRIMARY)
 WHERE id IN (@events) AND instr(name, @prefix) = 1
   AND (suppressed IS NOT NULL OR EXISTS (
       SELECT 1 FROM waybill_history FORCE INDEX (by_event) WHERE event_id = e.id AND ` + mayBeArchived + `))`,
	recordPruned: `
INSERT INTO waybill_pruned_task (queue, event_uid, task_id, pruned_at) VALUES (@queue, @event, @id, @now)
    ON DUPLICATE KEY UPDATE queue = queue`,
	expirePruned: `DELETE FROM waybill_pruned_task WHERE pruned_at < @now - @kept ORDER BY pruned_at LIMIT 5000`,
	readPruned:   `SELECT queue, event_uid, task_id FROM waybill_pruned_task WHERE queue IN (@queues) LIMIT @limit`,
	forgetPruned: `DELETE FROM waybill_pruned_task WHERE queue = @queue AND event_uid = @event AND task_id = @id`,
}

// mysqlType reads the type of a task from the headers of its event.
const mysqlType = `CAST(JSON_UNQUOTE(JSON_EXTRACT(
       JSON_UNQUOTE(JSON_EXTRACT(CONVERT(headers USING utf8mb4), '$."` + stored.AsynqHeader + `"')), '$.type')) AS BINARY)`

// MySQLInState is the condition for the rows of a state.
func MySQLInState(state State) string { return `(` + anyOf(conditionsInMicroseconds(state)) + `)` }
