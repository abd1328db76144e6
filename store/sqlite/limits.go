package sqlite

import (
	"context"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/store/internal/rows"
)

func (d *database) Flows(ctx context.Context) ([]flow.State, error) {
	return rows.Flows(ctx, d.searching(), limitsSQL)
}

func (d *database) Wait(ctx context.Context, receiver, target string) (flow.Wait, error) {
	return rows.Wait(ctx, d, limitsSQL, receiver, target)
}

func (d *database) Deferrals(ctx context.Context) ([]port.Deferral, error) {
	return rows.Deferrals(ctx, d.searching(), limitsSQL)
}

func (d *database) EndDeferrals(ctx context.Context, keys []port.Deferral) error {
	return rows.EndDeferrals(ctx, d, limitsSQL, keys)
}

func (d *database) SetLimit(ctx context.Context, setting flow.Setting) error {
	return rows.SetLimit(ctx, d, limitsSQL, d.turns, d.requester, setting)
}

// LockKeys does nothing, because SQLite has only one writer at a time.
func (d *database) LockKeys(context.Context, func(func(any) error) error) error { return nil }

var limitsSQL = rows.LimitsSQL{
	Now:       `SELECT @now`,
	AllRules:  selectRulesSQL,
	OwnStates: `SELECT receiver, waits, state FROM waybill_flow_key WHERE ` + noMarkSQL + ` AND held_at = ` + ownKeySQL,

	WaitCounts: `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + countHeldSQL + ` ELSE 0 END)
  FROM waybill_flow_key AS k WHERE ` + noMarkSQL + ` AND held_at > ` + ownKeySQL + ` GROUP BY 1, 2`,

	BlockedKeys: `
SELECT k.receiver, target, head, ` + countHeldSQL + `, ended_at
  FROM (SELECT receiver, held_at, state ->> 'head' AS head,
               row_number() OVER (PARTITION BY receiver ORDER BY state ->> 'head') AS n
          FROM waybill_flow_key WHERE ` + noMarkSQL + ` AND waits = 'failed' AND json_valid(state)) AS k
 CROSS JOIN waybill_history INDEXED BY waybill_history_failed
    ON delivery_id = head AND outcome = 'failed' AND retried_at IS NULL
 WHERE n <= @limit`,

	Rules: selectRulesSQL + ` WHERE receiver = @receiver AND held_at IN (@key, ` + ownKeySQL + `)`,
	States: `
SELECT held_at, written_at, turn_at, waits, state FROM waybill_flow_key
 WHERE receiver = @receiver AND held_at IN (@key, ` + ownKeySQL + `)`,
	CountHeld: `SELECT ` + countHeldSQL + ` FROM (SELECT @receiver AS receiver, @key AS held_at) AS k`,

	Deferrals: `
SELECT receiver, held_at FROM waybill_flow_key
 WHERE ` + noMarkSQL + ` AND json_valid(state) AND unixepoch(state ->> 'deferred') >= @now / 1000000
 UNION
SELECT receiver, held_at FROM waybill_flow_note WHERE until > @now`,

	EndDeferral: `
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, until) VALUES (@receiver, @key, @now, @now - 1)`,

	TouchRules: insertRulesSQL + `(@receiver, 'receiver', ` + ownKeySQL + `, '{}', @now, @now)
    ON CONFLICT DO UPDATE SET changed_at = max(@now, changed_at + 1)`,

	SetRules: insertRulesSQL + `(@receiver, @scope, @key, @rules, @now, @now)
    ON CONFLICT DO UPDATE SET changed_at = max(@now, changed_at + 1), rules = @rules, seen_at = @now`,

	DeleteRules: `DELETE FROM waybill_flow WHERE receiver = @receiver AND scope = @scope AND held_at = @key`,
}

const selectRulesSQL = `SELECT receiver, scope, held_at, rules, changed_at, seen_at FROM waybill_flow`

// countHeldSQL counts the held rows of the key k.
const countHeldSQL = `(
       SELECT count(*) FROM waybill_delivery AS d INDEXED BY waybill_delivery_due
        WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

const insertRulesSQL = `INSERT INTO waybill_flow (receiver, scope, held_at, rules, changed_at, seen_at) VALUES `

const copyRulesSQL = `
INSERT OR IGNORE INTO waybill_flow (receiver, scope, held_at, rules, changed_at, seen_at)
SELECT @receiver, scope, held_at, rules, @now, seen_at FROM waybill_flow
 WHERE receiver = @former AND scope <> 'declared'
   AND NOT EXISTS (SELECT 1 FROM waybill_flow WHERE receiver = @receiver AND scope = 'receiver')`

func (c claimer) CopySettings(former, receiver string) error {
	return c.Write(c.ctx, sqldb.Exec(copyRulesSQL, named.Args{"former": former, "receiver": receiver}))
}
