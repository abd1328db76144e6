package taskrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var postgres = statements{
	find: `
(SELECT id FROM waybill.event WHERE dedupe_key BETWEEN @first::text AND @last::text AND @event::text IN ('', name)
  ORDER BY dedupe_key DESC LIMIT @limit::integer)
 UNION ALL
SELECT id FROM waybill.event WHERE dedupe_key = @ordered::text AND @event::text IN ('', name)
 UNION ALL
SELECT event_id FROM waybill.delivery WHERE unique_key_1 = @unique_key::text`,

	owed:       `waybill.delivery WHERE receiver = @receiver::text AND `,
	failed:     `waybill.history WHERE receiver = @receiver::text AND `,
	dueAgain:   `waybill.delivery WHERE receiver = @receiver::text AND status = 'pending' AND last_error <> '' AND available_at <= now()`,
	conditions: func(state State) []Condition { return state.Conditions(stored.PostgresOwnKey, stored.PostgresEndKey) },

	receivers: `
WITH RECURSIVE pending (name) AS (
    SELECT min(receiver) FROM waybill.delivery WHERE status = 'pending'
     UNION ALL
    SELECT (SELECT min(receiver) FROM waybill.delivery WHERE status = 'pending' AND receiver > name)
      FROM pending WHERE name IS NOT NULL
)
SELECT name FROM pending WHERE name IS NOT NULL
 UNION SELECT DISTINCT receiver FROM waybill.delivery WHERE status = 'claimed'
 UNION SELECT DISTINCT receiver FROM waybill.history WHERE outcome = 'failed' AND retried_at IS NULL`,

	succeeded: `
SELECT delivery_id, COALESCE((SELECT uid::text FROM waybill.event WHERE id = event_id), '') FROM waybill.history
 WHERE delivery_id = ANY(@ids::bigint[]) AND receiver = @receiver::text AND ` + PostgresInState(Completed),

	lastRuns: `
SELECT delivery_id, outcome, error, ended_at FROM waybill.history
 WHERE id = ANY(ARRAY(SELECT max(id) FROM waybill.history WHERE delivery_id = ANY(@ids::bigint[]) AND ` + runsByKind + `))`,

	rewrite: PostgresLockOwed(`ARRAY[@id::bigint]`, Scheduled) + `
UPDATE waybill.event SET payload = @payload::text::json, headers = @headers::text::json
 WHERE id = (SELECT event_id FROM locked) RETURNING id`,

	// Each part of the union matches one partial index.
	types: `
WITH tasks AS (
    SELECT receiver, status, has_error, later,
           COALESCE(CASE WHEN receiver = ANY(@keyed::text[]) THEN (
               SELECT (headers->>'` + stored.AsynqHeader + `')::json->>'type' FROM waybill.event WHERE id = event_id)
           END, target) AS type
      FROM (SELECT receiver, target, event_id, 'pending' AS status, last_error <> '' AS has_error,
                   ` + stored.PostgresNextAttempt + ` > now() AS later
              FROM waybill.delivery WHERE status = 'pending'
             UNION ALL
            SELECT receiver, target, event_id, ` + stored.OwedStatus + `, false, false
              FROM waybill.delivery WHERE status = 'claimed'
             UNION ALL
            SELECT receiver, target, event_id, 'failed', false, false
              FROM waybill.history WHERE outcome = 'failed' AND retried_at IS NULL) AS counted
     WHERE receiver = ANY(@receivers::text[])
)` + countByType,

	failedExamples: func(hasFailed string) string {
		return `
SELECT receiver, error, max(event_id) FROM waybill.history
 WHERE id > (SELECT max(id) FROM waybill.history) - 100000 AND ` + hasFailed + ` AND ended_at >= @since::timestamptz
   AND receiver = ANY(@receivers::text[])
 GROUP BY error` + examplesByError
	},

	unlabelledOwed: `SELECT event_id FROM waybill.delivery WHERE ` + postgresUnlabelled,
	unlabelledArchived: `SELECT event_id FROM waybill.history WHERE ` +
		Archived.SQL(stored.PostgresOwnKey, stored.PostgresEndKey) + ` AND ` + postgresUnlabelled,

	queued:         queuedSQL(postgresQueued).read,
	mayReadHistory: allowedIf(`SELECT has_table_privilege(/*name*/'waybill.history', 'SELECT')`),

	prunedEvents: `
SELECT name, uid::text, headers FROM waybill.event
 WHERE id = ANY(@events::bigint[]) AND starts_with(name, @prefix::text)
   AND (suppressed IS NOT NULL OR EXISTS (
       SELECT FROM waybill.history WHERE event_id = event.id AND ` + mayBeArchived + ` OFFSET 0))`,
	recordPruned: `
INSERT INTO waybill.pruned_task (queue, event_uid, task_id, pruned_at)
VALUES (@queue::text, @event::text, @id::bytea, now()) ON CONFLICT DO NOTHING`,
	expirePruned: `
DELETE FROM waybill.pruned_task WHERE ctid = ANY(ARRAY(
       SELECT ctid FROM waybill.pruned_task WHERE pruned_at < now() - @kept::bigint * interval '1 microsecond'
        ORDER BY pruned_at LIMIT 5000))`,
	readPruned: `
SELECT queue, event_uid, task_id FROM waybill.pruned_task WHERE queue = ANY(@queues::text[])
 ORDER BY queue, event_uid LIMIT @limit::integer`,
	forgetPruned: `
DELETE FROM waybill.pruned_task WHERE queue = @queue::text AND event_uid = @event::text AND task_id = @id::bytea`,
}

var postgresKeys = keyStatements{
	secondKey: `
SELECT id, headers FROM waybill.event
 WHERE id = (SELECT event_id FROM waybill.delivery WHERE unique_key_2 = @key::text)`,
	freeKey: `
UPDATE waybill.delivery SET unique_key_2 = NULL WHERE unique_key_2 = @key::text AND event_id = @event::bigint`,
	mayFreeKey: allowedIf(`SELECT has_column_privilege(/*name*/'waybill.delivery', 'unique_key_2', 'UPDATE')`),
}

// PostgresInState is a condition that matches no index, so that rows are read by their ids.
func PostgresInState(state State) string {
	return `COALESCE(` + state.SQL(stored.PostgresOwnKey, stored.PostgresEndKey) + `, false)`
}

// PostgresLockOwed begins a statement. It locks the deliveries of an array that are in a state, and calls them "locked".
func PostgresLockOwed(ids string, state State) string {
	return `
WITH locked AS MATERIALIZED (
    SELECT id, event_id FROM waybill.delivery WHERE id = ANY(` + ids + `) AND ` + PostgresInState(state) + `
     ORDER BY id FOR UPDATE
)`
}

// postgresQueued reads the events of queued rows without taking them. Like a take, it looks up each event by LATERAL, and
// returns nothing if the payloads are too large.
const postgresQueued = `
WITH queued AS MATERIALIZED (
    SELECT id, attempts, event_id, e.*
      FROM waybill.delivery
     CROSS JOIN LATERAL (SELECT uid::text, payload, headers, recorded_at FROM waybill.event WHERE id = event_id OFFSET 0) AS e
     WHERE id = ANY(@ids::bigint[]) AND status = 'claimed' AND taken_at IS NULL
)
SELECT * FROM queued
 WHERE (SELECT COALESCE(sum(octet_length(payload::text)), 0) + COALESCE(sum(octet_length(headers::text)), 0)
          FROM queued) <= @max_bytes::bigint`

const postgresUnlabelled = `receiver = @receiver::text AND (SELECT dedupe_key IS NULL FROM waybill.event AS e WHERE e.id = event_id)`
