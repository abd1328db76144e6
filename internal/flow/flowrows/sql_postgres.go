package flowrows

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var postgres = statements{
	now:      `SELECT now()`,
	allRules: postgresSelectRules,

	ownStates: `
SELECT receiver, waits, state FROM waybill.flow_key
 WHERE ` + notNewestEventSQL + ` AND held_at = ` + stored.PostgresOwnKey,

	waitCounts: `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + postgresCountHeld + ` ELSE 0 END)::bigint
  FROM waybill.flow_key AS k WHERE ` + notNewestEventSQL + ` AND held_at > ` + stored.PostgresOwnKey + `
 GROUP BY 1, 2`,

	blockedKeys: `
SELECT k.receiver, target, head, ` + postgresCountHeld + `, ended_at
  FROM (SELECT receiver, held_at, head, row_number() OVER (PARTITION BY receiver ORDER BY head) AS n
          FROM waybill.flow_key, LATERAL (SELECT (state->>'head')::bigint) AS s (head)
         WHERE ` + notNewestEventSQL + ` AND waits = 'failed') AS k
 CROSS JOIN LATERAL (
       SELECT target, ended_at FROM waybill.history
        WHERE delivery_id = head AND outcome = 'failed' AND retried_at IS NULL LIMIT 1) AS h
 WHERE n <= @limit::integer`,

	rules: postgresSelectRules + `
 WHERE receiver = @receiver::text AND held_at IN (@key::timestamptz, ` + stored.PostgresOwnKey + `)`,

	// The lookup begins with the newest version of a state, because an old snapshot keeps the others.
	states: `
SELECT s.* FROM (VALUES (@key::timestamptz), (` + stored.PostgresOwnKey + `)) AS k (at)
 CROSS JOIN LATERAL (
       SELECT held_at, written_at, turn_at, waits, state FROM waybill.flow_key
        WHERE receiver = @receiver::text AND held_at = k.at ORDER BY written_at DESC LIMIT 1) AS s`,

	countHeld: `
SELECT ` + postgresCountHeld + ` FROM (SELECT @receiver::text, @key::timestamptz) AS k (receiver, held_at)`,

	deferrals: `
SELECT receiver, held_at FROM waybill.flow_key
 WHERE ` + notNewestEventSQL + ` AND (state->>'deferred')::timestamptz > now()
 UNION
SELECT receiver, held_at FROM waybill.flow_note WHERE until > now()`,

	// OFFSET 0 keeps the planner from the index of all pending rows.
	delayedRows: `
SELECT id, receiver, target FROM (SELECT * FROM waybill.delivery WHERE event_id = ANY(@events::bigint[]) OFFSET 0) AS d
 WHERE status = 'pending' AND target <> '' AND available_at = due_at AND due_at > now()`,
	hold: `UPDATE waybill.delivery SET available_at = @key::timestamptz WHERE id = @id::bigint`,
	requestHeld: `
INSERT INTO waybill.flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, @key::timestamptz, now() + (statement_timestamp() - transaction_timestamp()), id
  FROM waybill.delivery WHERE id = @id::bigint`,

	endDeferral: `
INSERT INTO waybill.flow_note (receiver, held_at, noted_at, until)
SELECT @receiver::text, @key::timestamptz, clock.at, clock.at - interval '1 microsecond'
  FROM (SELECT now() + (statement_timestamp() - transaction_timestamp()) AS at) AS clock`,

	touchRules: `
INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at)
VALUES (@receiver::text, 'receiver', ` + stored.PostgresOwnKey + `, '{}', now(), now())
    ON CONFLICT (receiver, held_at, scope) DO UPDATE
   SET changed_at = GREATEST(now(), f.changed_at + interval '1 microsecond')`,

	setRules: `
INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at)
VALUES (@receiver::text, @scope::text, @key::timestamptz, @rules::text::json, now(), now())
    ON CONFLICT (receiver, held_at, scope) DO UPDATE
   SET changed_at = GREATEST(now(), f.changed_at + interval '1 microsecond'), rules = excluded.rules, seen_at = now()`,

	deleteRules: `
DELETE FROM waybill.flow WHERE receiver = @receiver::text AND scope = @scope::text AND held_at = @key::timestamptz`,
}

const postgresSelectRules = `SELECT receiver, scope, held_at, rules::text, changed_at, seen_at FROM waybill.flow`

// postgresCountHeld counts the held rows of the key k.
const postgresCountHeld = `(
       SELECT count(*) FROM waybill.delivery AS d
        WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`
