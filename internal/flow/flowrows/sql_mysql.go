package flowrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var mysql = statements{
	now:      `SELECT @now`,
	allRules: mysqlSelectRules,

	ownStates: `
SELECT receiver, waits, state FROM waybill_flow_key WHERE ` + notNewestEventSQL + ` AND held_at = ` + stored.MicrosOwnKey,

	waitCounts: `
SELECT receiver, waits, count(*), sum(IF(waits = 'failed', ` + mysqlCountHeld + `, 0))
  FROM waybill_flow_key AS k WHERE ` + notNewestEventSQL + ` AND held_at > ` + stored.MicrosOwnKey + `
 GROUP BY 1, 2`,

	blockedKeys: `
SELECT k.receiver, target, head, ` + mysqlCountHeld + `, ended_at
  FROM (SELECT receiver, held_at, ` + MySQLStateID("head") + ` AS head,
               row_number() OVER (PARTITION BY receiver ORDER BY ` + MySQLStateID("head") + `) AS n
          FROM waybill_flow_key WHERE ` + notNewestEventSQL + ` AND waits = 'failed') AS k
  STRAIGHT_JOIN waybill_history FORCE INDEX (by_failure) ON is_failed = 1 AND delivery_id = head
 WHERE n <= @limit`,

	rules: mysqlSelectRules + ` WHERE receiver = @receiver AND held_at IN (@key, ` + stored.MicrosOwnKey + `)`,

	states: `
SELECT held_at, written_at, turn_at, waits, state FROM waybill_flow_key
 WHERE receiver = @receiver AND held_at IN (@key, ` + stored.MicrosOwnKey + `)`,

	countHeld: `
SELECT count(*) FROM waybill_delivery FORCE INDEX (by_due) WHERE status = 'pending' AND receiver = @receiver AND available_at = @key`,

	// A state has its times in UTC, and this compares whole seconds.
	deferrals: `
SELECT receiver, held_at FROM waybill_flow_key
 WHERE ` + notNewestEventSQL + ` AND instr(state, '"deferred"') > 0
   AND TIMESTAMPDIFF(SECOND, '1970-01-01', LEFT(JSON_UNQUOTE(` + mysqlStateValue("deferred") + `), 19)) >= @now DIV 1000000
 UNION
SELECT receiver, held_at FROM waybill_flow_note WHERE until > @now`,

	delayedRows: `
SELECT id, receiver, target FROM waybill_delivery FORCE INDEX (by_event)
 WHERE event_id IN (@events) AND status = 'pending' AND target <> '' AND available_at = due_at AND due_at > @now`,
	hold: `UPDATE waybill_delivery SET available_at = @key WHERE id = @id AND status = 'pending'`,
	requestHeld: `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, @key, @now, id FROM waybill_delivery WHERE id = @id`,

	endDeferral: `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, until) VALUES (@receiver, @key, @now, @now - 1)`,

	touchRules: mysqlInsertRules + `(@receiver, 'receiver', ` + stored.MicrosOwnKey + `, '{}', @now, @now)
    ON DUPLICATE KEY UPDATE changed_at = GREATEST(@now, changed_at + 1)`,

	setRules: mysqlInsertRules + `(@receiver, @scope, @key, @rules, @now, @now)
    ON DUPLICATE KEY UPDATE changed_at = GREATEST(@now, changed_at + 1), rules = @rules, seen_at = @now`,

	deleteRules: `DELETE FROM waybill_flow WHERE receiver = @receiver AND scope = @scope AND held_at = @key`,
}

const mysqlSelectRules = `SELECT receiver, scope, held_at, rules, changed_at, seen_at FROM waybill_flow`

// mysqlCountHeld counts the held rows of the key k.
const mysqlCountHeld = `(
       SELECT count(*) FROM waybill_delivery AS d FORCE INDEX (by_due)
        WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

const mysqlInsertRules = `INSERT INTO waybill_flow (receiver, scope, held_at, rules, changed_at, seen_at) VALUES `

// mysqlStateValue returns a field of column state. It is null for a state that was damaged by hand.
func mysqlStateValue(field string) string {
	const text = `CONVERT(state USING utf8mb4)`
	return `JSON_EXTRACT(IF(JSON_VALID(` + text + `), ` + text + `, NULL), '$.` + field + `')`
}

// MySQLStateID is the SQL for a field of column state that has the id of a delivery.
func MySQLStateID(field string) string { return `CAST(` + mysqlStateValue(field) + ` AS SIGNED)` }
