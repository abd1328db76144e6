package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// findFlow reports whether the tables for order and limits exist now.
func (o *operations) findFlow(ctx context.Context) (found bool, err error) {
	if !o.hasFlow() {
		err = o.send(ctx, o.noticeMigration()...)
	}
	return o.hasFlow(), err
}

func scanTime(r scan.Row, at *time.Time) error { return r.Scan(scan.Time(at)) }

func (o *operations) Flows(ctx context.Context) ([]flow.State, error) {
	var all turns.Overview
	var now []time.Time
	found, err := o.findFlow(ctx)
	if found {
		err = o.searching().send(ctx, query(&now, scanTime, `SELECT now()`),
			query(&all.Rules, turns.ScanRuleRow, `SELECT`+ruleColumnsSQL),
			query(&all.Own, turns.ScanOwnState, `SELECT receiver, waits, state FROM waybill.flow_key WHERE held_at = `+ownKeySQL),
			query(&all.Waits, turns.ScanWaitCount, waitCountsSQL),
			query(&all.Blocked, turns.ScanBlockedKey, blockedKeysSQL, turns.BlockedShown))
	}
	if err != nil {
		return nil, fmt.Errorf("read the limits and the keys: %w", err)
	}
	all.Now = append(now, time.Time{})[0]
	return all.States(), nil
}

const (
	countHeldSQL = `(SELECT count(*) FROM waybill.delivery AS d WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

	waitCountsSQL = `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + countHeldSQL + ` ELSE 0 END)::bigint
  FROM waybill.flow_key AS k WHERE held_at > ` + ownKeySQL + ` GROUP BY 1, 2`

	blockedKeysSQL = `
SELECT k.receiver, target, head, ` + countHeldSQL + `, ended_at
  FROM (SELECT receiver, held_at, head, row_number() OVER (PARTITION BY receiver ORDER BY head) AS n
          FROM waybill.flow_key, LATERAL (SELECT (state->>'head')::bigint) AS s (head) WHERE waits = 'failed') AS k
 CROSS JOIN LATERAL (
       SELECT target, ended_at FROM waybill.history WHERE delivery_id = head AND outcome = 'failed' AND retried_at IS NULL LIMIT 1) AS h
 WHERE n <= $1::integer`
)

func (o *operations) Wait(ctx context.Context, receiver, target string) (flow.Wait, error) {
	var states []turns.State
	var rules []turns.RuleRow
	var held []int64
	var now []time.Time
	key := stored.KeyOf(target).Time()
	found, err := o.findFlow(ctx)
	if found {
		err = o.searching().send(ctx, query(&now, scanTime, `SELECT now()`),
			query(&states, turns.ScanState, statesSQL, receiver, []time.Time{key, stored.OwnKey.Time()}),
			query(&rules, turns.ScanRuleRow, keyRulesSQL, receiver, []time.Time{key, stored.OwnKey.Time()}),
			query(&held, scan.One, `SELECT `+countHeldSQL+` FROM (SELECT $1::text, $2::timestamptz) AS k (receiver, held_at)`, receiver, key))
	}
	switch {
	case err != nil:
		return flow.Wait{}, fmt.Errorf("read why deliveries of receiver %s wait: %w", receiver, err)
	case !found:
		return flow.Wait{}, nil
	}
	return turns.WaitOf(states, rules, held[0], now[0]), nil
}

func (o *operations) SetLimit(ctx context.Context, setting flow.Setting) error {
	key, err := turns.SettingKey(setting)
	found := false
	if err == nil {
		found, err = o.findFlow(ctx)
	}
	if err == nil && !found {
		err = flow.ErrOldTables
	}
	if err == nil {
		err = o.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
			for _, receiver := range o.registry.Keys(setting.Receiver) {
				if err := in.(*Store).operations.setLimit(ctx, receiver, key.Time(), setting); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("limit receiver %s: %w", setting.Receiver, err)
	}
	o.turns.Forget()
	o.noter.Forget()
	return nil
}

// setLimit first changes the receiver's own row, which also locks its settings.
func (o *operations) setLimit(ctx context.Context, receiver string, key time.Time, setting flow.Setting) error {
	var rows []turns.RuleRow
	err := o.send(ctx, append(o.endAbandoned(), exec(touchRulesSQL, receiver),
		query(&rows, turns.ScanRuleRow, keyRulesSQL, receiver, []time.Time{stored.OwnKey.Time(), key}))...)
	if err != nil {
		return err
	}
	rules, err := turns.Apply(setting, o.registry.Receiver(receiver), rows)
	if err != nil {
		return err
	}
	write := exec(setRulesSQL, receiver, string(setting.Scope), key, rules)
	if rules == "" {
		write = exec(deleteRulesSQL, receiver, string(setting.Scope), key)
	}
	return o.send(ctx, append(o.notifyLane(o.laneOf(receiver)), write)...)
}

const (
	insertRulesSQL = `INSERT INTO waybill.flow AS f (receiver, scope, held_at, rules, changed_at, seen_at) VALUES `
	onRulesSQL     = ` ON CONFLICT (receiver, held_at, scope) DO UPDATE SET changed_at = ` + changedSQL

	touchRulesSQL  = insertRulesSQL + `($1::text, 'receiver', ` + ownKeySQL + `, '{}', now(), now())` + onRulesSQL
	setRulesSQL    = insertRulesSQL + `($1::text, $2::text, $3::timestamptz, $4::text::json, now(), now())` + onRulesSQL + `, rules = excluded.rules, seen_at = now()`
	deleteRulesSQL = `DELETE FROM waybill.flow WHERE receiver = $1::text AND scope = $2::text AND held_at = $3::timestamptz`
)
