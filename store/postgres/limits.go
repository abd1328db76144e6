package postgres

import (
	"context"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/schema"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (o *operations) Flows(ctx context.Context) ([]flow.State, error) {
	return rows.Flows(ctx, flowTables{o}, limitsSQL)
}

func (o *operations) Wait(ctx context.Context, receiver, target string) (flow.Wait, error) {
	return rows.Wait(ctx, flowTables{o}, limitsSQL, receiver, target)
}

func (o *operations) Deferrals(ctx context.Context) ([]port.Deferral, error) {
	return rows.Deferrals(ctx, flowTables{o}, limitsSQL)
}

func (o *operations) EndDeferrals(ctx context.Context, keys []port.Deferral) error {
	return rows.EndDeferrals(ctx, o, limitsSQL, keys)
}

func (o *operations) SetLimit(ctx context.Context, setting flow.Setting) error {
	return rows.SetLimit(ctx, flowTables{o}, limitsSQL, o.turns, o.requester, setting)
}

var limitsSQL = rows.LimitsSQL{
	Now:       `SELECT now()`,
	AllRules:  selectRulesSQL,
	OwnStates: `SELECT receiver, waits, state FROM waybill.flow_key WHERE ` + noMarkSQL + ` AND held_at = ` + ownKeySQL,

	WaitCounts: `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + countHeldSQL + ` ELSE 0 END)::bigint
  FROM waybill.flow_key AS k WHERE ` + noMarkSQL + ` AND held_at > ` + ownKeySQL + ` GROUP BY 1, 2`,

	BlockedKeys: `
SELECT k.receiver, target, head, ` + countHeldSQL + `, ended_at
  FROM (SELECT receiver, held_at, head, row_number() OVER (PARTITION BY receiver ORDER BY head) AS n
          FROM waybill.flow_key, LATERAL (SELECT (state->>'head')::bigint) AS s (head)
         WHERE ` + noMarkSQL + ` AND waits = 'failed') AS k
 CROSS JOIN LATERAL (
       SELECT target, ended_at FROM waybill.history
        WHERE delivery_id = head AND outcome = 'failed' AND retried_at IS NULL LIMIT 1) AS h
 WHERE n <= @limit::integer`,

	Rules: selectRulesSQL + `
 WHERE receiver = @receiver::text AND held_at IN (@key::timestamptz, ` + ownKeySQL + `)`,

	// The lookup begins with the newest version of a state, because an old snapshot keeps the others.
	States: `
SELECT s.* FROM (VALUES (@key::timestamptz), (` + ownKeySQL + `)) AS k (at)
 CROSS JOIN LATERAL (
       SELECT held_at, written_at, turn_at, waits, state FROM waybill.flow_key
        WHERE receiver = @receiver::text AND held_at = k.at ORDER BY written_at DESC LIMIT 1) AS s`,

	CountHeld: `SELECT ` + countHeldSQL + ` FROM (SELECT @receiver::text, @key::timestamptz) AS k (receiver, held_at)`,

	Deferrals: `
SELECT receiver, held_at FROM waybill.flow_key WHERE ` + noMarkSQL + ` AND (state->>'deferred')::timestamptz > now()
 UNION
SELECT receiver, held_at FROM waybill.flow_note WHERE until > now()`,

	EndDeferral: `
INSERT INTO waybill.flow_note (receiver, held_at, noted_at, until)
SELECT @receiver::text, @key::timestamptz, clock.at, clock.at - interval '1 microsecond'
  FROM (SELECT now() + (statement_timestamp() - transaction_timestamp()) AS at) AS clock`,

	TouchRules: `
INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at)
VALUES (@receiver::text, 'receiver', ` + ownKeySQL + `, '{}', now(), now())
    ON CONFLICT (receiver, held_at, scope) DO UPDATE
   SET changed_at = GREATEST(now(), f.changed_at + interval '1 microsecond')`,

	SetRules: `
INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at)
VALUES (@receiver::text, @scope::text, @key::timestamptz, @rules::text::json, now(), now())
    ON CONFLICT (receiver, held_at, scope) DO UPDATE
   SET changed_at = GREATEST(now(), f.changed_at + interval '1 microsecond'), rules = excluded.rules, seen_at = now()`,

	DeleteRules: `
DELETE FROM waybill.flow WHERE receiver = @receiver::text AND scope = @scope::text AND held_at = @key::timestamptz`,
}

const selectRulesSQL = `SELECT receiver, scope, held_at, rules::text, changed_at, seen_at FROM waybill.flow`

// countHeldSQL counts the held rows of the key k.
const countHeldSQL = `(
       SELECT count(*) FROM waybill.delivery AS d
        WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

// flowTables is the sqldb.DB for the tables of order and limits, which older formats lack.
type flowTables struct{ *operations }

func (t flowTables) Read(ctx context.Context, statements ...statement) error {
	if err := t.checkExist(ctx); err != nil {
		return err
	}
	return t.searching().Read(ctx, statements...)
}

func (t flowTables) WriteInSteps(ctx context.Context, f func(context.Context, sqldb.Writer) error) error {
	if err := t.checkExist(ctx); err != nil {
		return err
	}
	return t.operations.WriteInSteps(ctx, f)
}

func (t flowTables) checkExist(ctx context.Context) error {
	found, err := t.HasFormat(ctx, schema.PostgresFlow)
	if err == nil && !found {
		return flow.ErrOldTables
	}
	return err
}

const copyRulesSQL = `
INSERT INTO waybill.flow (receiver, scope, held_at, rules, changed_at, seen_at)
SELECT @receiver::text, scope, held_at, rules, now(), seen_at FROM waybill.flow
 WHERE receiver = @former::text AND scope <> 'declared'
   AND NOT EXISTS (SELECT FROM waybill.flow WHERE receiver = @receiver::text AND scope = 'receiver')
    ON CONFLICT DO NOTHING`

func (c claimer) CopySettings(former, receiver string) error {
	return c.send(c.ctx, exec(copyRulesSQL, named.Args{"former": former, "receiver": receiver}))
}
