package taskrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var sqlite = statements{
	find: `
SELECT * FROM (
    SELECT id FROM waybill_event INDEXED BY waybill_event_dedupe_key
     WHERE dedupe_key BETWEEN @first AND @last AND @event IN ('', name) ORDER BY dedupe_key DESC LIMIT @limit)
 UNION ALL
SELECT id FROM waybill_event INDEXED BY waybill_event_dedupe_key WHERE dedupe_key = @ordered AND @event IN ('', name)
 UNION ALL
SELECT event_id FROM waybill_delivery INDEXED BY waybill_delivery_unique_key_1 WHERE unique_key_1 = @unique_key`,

	owed:   `waybill_delivery WHERE receiver = @receiver AND `,
	failed: `waybill_history WHERE receiver = @receiver AND `,
	dueAgain: `waybill_delivery INDEXED BY waybill_delivery_retrying
 WHERE receiver = @receiver AND status = 'pending' AND last_error <> '' AND available_at <= @now`,
	conditions: conditionsInMicroseconds,

	receivers: `
WITH RECURSIVE pending (name) AS (
    SELECT min(receiver) FROM waybill_delivery INDEXED BY waybill_delivery_due WHERE status = 'pending'
     UNION ALL
    SELECT (SELECT min(receiver) FROM waybill_delivery INDEXED BY waybill_delivery_due
             WHERE status = 'pending' AND receiver > name)
      FROM pending WHERE name IS NOT NULL
)
SELECT name FROM pending WHERE name IS NOT NULL
 UNION SELECT receiver FROM waybill_delivery INDEXED BY waybill_delivery_claimed WHERE status = 'claimed'
 UNION SELECT receiver FROM waybill_history INDEXED BY waybill_history_failed WHERE outcome = 'failed' AND retried_at IS NULL`,

	succeeded: `
SELECT delivery_id, COALESCE((SELECT uid FROM waybill_event WHERE id = event_id), '')
  FROM waybill_history INDEXED BY waybill_history_delivery
 WHERE delivery_id IN (SELECT value FROM json_each(@ids)) AND receiver = @receiver AND ` + SQLiteInState(Completed),

	lastRuns: `
SELECT delivery_id, outcome, error, ended_at FROM waybill_history
 WHERE id IN (SELECT max(id) FROM waybill_history INDEXED BY waybill_history_delivery
               WHERE delivery_id IN (SELECT value FROM json_each(@ids)) AND ` + runsByKind + `)`,

	rewrite: `
UPDATE waybill_event SET payload = @payload, headers = @headers
 WHERE id = (SELECT event_id FROM waybill_delivery WHERE id = @id AND ` + SQLiteInState(Scheduled) + `)
RETURNING id`,

	types: `
WITH tasks AS (
    SELECT receiver, status, has_error, later,
           COALESCE(CASE WHEN receiver IN (SELECT value FROM json_each(@keyed)) THEN (
               SELECT (headers->>'$."` + stored.AsynqHeader + `"')->>'type' FROM waybill_event WHERE id = event_id)
           END, target) AS type
      FROM (SELECT receiver, target, event_id, ` + stored.OwedStatus + ` AS status, last_error <> '' AS has_error,
                   ` + stored.MicrosNextAttempt + ` > @now AS later
              FROM (SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_due
                     WHERE status = 'pending' AND receiver IN (SELECT value FROM json_each(@receivers))
                     UNION ALL
                    SELECT * FROM waybill_delivery INDEXED BY waybill_delivery_claimed WHERE status = 'claimed')
             UNION ALL
            SELECT receiver, target, event_id, 'failed', false, false
              FROM waybill_history INDEXED BY waybill_history_failed WHERE outcome = 'failed' AND retried_at IS NULL)
     WHERE receiver IN (SELECT value FROM json_each(@receivers))
)` + countByType,

	failedExamples: func(hasFailed string) string {
		return `
SELECT receiver, error, max(event_id) FROM waybill_history NOT INDEXED
 WHERE id > (SELECT max(id) FROM waybill_history) - 100000 AND ` + hasFailed + ` AND ended_at >= @since
   AND receiver IN (SELECT value FROM json_each(@receivers))
 GROUP BY error` + examplesByError
	},

	unlabelledOwed: `SELECT event_id FROM waybill_delivery NOT INDEXED WHERE ` + sqliteUnlabelled,
	unlabelledArchived: `SELECT event_id FROM waybill_history INDEXED BY waybill_history_failed WHERE ` +
		SQLiteInState(Archived) + ` AND ` + sqliteUnlabelled,

	queued:         noneQueued,
	mayReadHistory: alwaysAllowed,

	prunedEvents: `
SELECT name, uid, headers FROM waybill_event NOT INDEXED
 WHERE id IN (SELECT value FROM json_each(@events)) AND instr(name, @prefix) = 1
   AND (suppressed IS NOT NULL OR EXISTS (
       SELECT * FROM waybill_history INDEXED BY waybill_history_event
        WHERE event_id = waybill_event.id AND ` + mayBeArchived + `))`,
	recordPruned: `
INSERT INTO waybill_pruned_task (queue, event_uid, task_id, pruned_at)
VALUES (@queue, @event, @id, @now) ON CONFLICT DO NOTHING`,
	expirePruned: `
DELETE FROM waybill_pruned_task WHERE (queue, event_uid) IN (
       SELECT queue, event_uid FROM waybill_pruned_task INDEXED BY waybill_pruned_task_age
        WHERE pruned_at < @now - @kept LIMIT 1000)`,
	readPruned: `
SELECT queue, event_uid, task_id FROM waybill_pruned_task
 WHERE queue IN (SELECT value FROM json_each(@queues)) LIMIT @limit`,
	forgetPruned: `DELETE FROM waybill_pruned_task WHERE queue = @queue AND event_uid = @event AND task_id = @id`,
}

var sqliteKeys = keyStatements{
	secondKey: `
SELECT id, headers FROM waybill_event WHERE id = (SELECT event_id FROM waybill_delivery WHERE unique_key_2 = @key)`,
	// The plus sign leaves the planner only the index of the key.
	freeKey:    `UPDATE waybill_delivery SET unique_key_2 = NULL WHERE unique_key_2 = @key AND +event_id = @event`,
	mayFreeKey: alwaysAllowed,
}

// SQLiteInState is the condition for the rows of a state.
func SQLiteInState(state State) string { return `(` + anyOf(conditionsInMicroseconds(state)) + `)` }

const sqliteUnlabelled = `receiver = @receiver AND (SELECT dedupe_key IS NULL FROM waybill_event AS e WHERE e.id = event_id)`
