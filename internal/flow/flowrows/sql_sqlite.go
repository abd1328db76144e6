package flowrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var sqlite = statements{
	now:      `SELECT @now`,
	allRules: sqliteSelectRules,

	ownStates: `
SELECT receiver, waits, state FROM waybill_flow_key
 WHERE ` + notNewestEventSQL + ` AND held_at = ` + stored.MicrosOwnKey,

	waitCounts: `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + sqliteCountHeld + ` ELSE 0 END)
  FROM waybill_flow_key AS k WHERE ` + notNewestEventSQL + ` AND held_at > ` + stored.MicrosOwnKey + `
 GROUP BY 1, 2`,

	blockedKeys: `
SELECT k.receiver, target, head, ` + sqliteCountHeld + `, ended_at
  FROM (SELECT receiver, held_at, state ->> 'head' AS head,
               row_number() OVER (PARTITION BY receiver ORDER BY state ->> 'head') AS n
          FROM waybill_flow_key WHERE ` + notNewestEventSQL + ` AND waits = 'failed' AND json_valid(state)) AS k
 CROSS JOIN waybill_history INDEXED BY waybill_history_failed
    ON delivery_id = head AND outcome = 'failed' AND retried_at IS NULL
 WHERE n <= @limit`,

	rules: sqliteSelectRules + ` WHERE receiver = @receiver AND held_at IN (@key, ` + stored.MicrosOwnKey + `)`,
	states: `
SELECT held_at, written_at, turn_at, waits, state FROM waybill_flow_key
 WHERE receiver = @receiver AND held_at IN (@key, ` + stored.MicrosOwnKey + `)`,
	countHeld: `SELECT ` + sqliteCountHeld + ` FROM (SELECT @receiver AS receiver, @key AS held_at) AS k`,

	deferrals: `
SELECT receiver, held_at FROM waybill_flow_key
 WHERE ` + notNewestEventSQL + ` AND json_valid(state) AND unixepoch(state ->> 'deferred') >= @now / 1000000
 UNION
SELECT receiver, held_at FROM waybill_flow_note WHERE until > @now`,

	// CROSS JOIN makes SQLite go through the events, and not through all pending rows.
	delayedRows: `
SELECT d.id, receiver, target FROM json_each(@events) AS listed CROSS JOIN waybill_delivery AS d ON event_id = listed.value
 WHERE +status = 'pending' AND target <> '' AND available_at = due_at AND due_at > @now`,
	hold: `UPDATE waybill_delivery SET available_at = @key WHERE id = @id`,
	requestHeld: `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, @key, @now, id FROM waybill_delivery WHERE id = @id`,

	endDeferral: `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, until) VALUES (@receiver, @key, @now, @now - 1)`,

	touchRules: sqliteInsertRules + `(@receiver, 'receiver', ` + stored.MicrosOwnKey + `, '{}', @now, @now)
    ON CONFLICT DO UPDATE SET changed_at = max(@now, changed_at + 1)`,

	setRules: sqliteInsertRules + `(@receiver, @scope, @key, @rules, @now, @now)
    ON CONFLICT DO UPDATE SET changed_at = max(@now, changed_at + 1), rules = @rules, seen_at = @now`,

	deleteRules: `DELETE FROM waybill_flow WHERE receiver = @receiver AND scope = @scope AND held_at = @key`,
}

const sqliteSelectRules = `SELECT receiver, scope, held_at, rules, changed_at, seen_at FROM waybill_flow`

// sqliteCountHeld counts the held rows of the key k.
const sqliteCountHeld = `(
       SELECT count(*) FROM waybill_delivery AS d INDEXED BY waybill_delivery_due
        WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

const sqliteInsertRules = `INSERT INTO waybill_flow (receiver, scope, held_at, rules, changed_at, seen_at) VALUES `
