package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

func (d *database) Flows(ctx context.Context) (_ []flow.State, err error) {
	const what = "read the limits and the keys"
	all, d := turns.Overview{Now: time.UnixMicro(d.now())}, d.searching()
	if all.Rules, err = find(ctx, d, what, turns.ScanRuleRow, `SELECT`+ruleColumnsSQL); err != nil {
		return nil, err
	}
	if all.Own, err = find(ctx, d, what, turns.ScanOwnState, `SELECT receiver, waits, state FROM waybill_flow_key WHERE held_at = `+ownKeySQL); err != nil {
		return nil, err
	}
	if all.Waits, err = find(ctx, d, what, turns.ScanWaitCount, waitCountsSQL); err != nil {
		return nil, err
	}
	if all.Blocked, err = find(ctx, d, what, turns.ScanBlockedKey, blockedKeysSQL, turns.BlockedShown); err != nil {
		return nil, err
	}
	return all.States(), nil
}

const (
	countHeldSQL = `(SELECT count(*) FROM waybill_delivery AS d INDEXED BY waybill_delivery_due
         WHERE status = 'pending' AND d.receiver = k.receiver AND available_at = k.held_at)`

	waitCountsSQL = `
SELECT receiver, waits, count(*), sum(CASE waits WHEN 'failed' THEN ` + countHeldSQL + ` ELSE 0 END)
  FROM waybill_flow_key AS k WHERE held_at > ` + ownKeySQL + ` GROUP BY 1, 2`

	blockedKeysSQL = `
SELECT k.receiver, target, head, ` + countHeldSQL + `, ended_at
  FROM (SELECT receiver, held_at, state ->> 'head' AS head, row_number() OVER (PARTITION BY receiver ORDER BY state ->> 'head') AS n
          FROM waybill_flow_key WHERE waits = 'failed' AND json_valid(state)) AS k
 CROSS JOIN waybill_history INDEXED BY waybill_history_failed ON delivery_id = head AND outcome = 'failed' AND retried_at IS NULL
 WHERE n <= ?`
)

func (d *database) Wait(ctx context.Context, receiver, target string) (flow.Wait, error) {
	what, key := "read why deliveries of receiver "+receiver+" wait", int64(stored.KeyOf(target))
	const ofKeyAndReceiver = ` WHERE receiver = ? AND held_at IN (?, ` + ownKeySQL + `)`
	states, err := find(ctx, d, what, turns.ScanState, stateSQL+ofKeyAndReceiver, receiver, key)
	if err != nil {
		return flow.Wait{}, err
	}
	rules, err := find(ctx, d, what, turns.ScanRuleRow, `SELECT`+ruleColumnsSQL+ofKeyAndReceiver, receiver, key)
	if err != nil {
		return flow.Wait{}, err
	}
	held, err := findOne(ctx, d.searching(), what, scan.One[int64], `SELECT `+countHeldSQL+` FROM (SELECT ? AS receiver, ? AS held_at) AS k`, receiver, key)
	return turns.WaitOf(states, rules, held, time.UnixMicro(d.now())), err
}

func (d *database) SetLimit(ctx context.Context, setting flow.Setting) error {
	key, err := turns.SettingKey(setting)
	if err == nil {
		err = d.step(ctx, func(s *step) error {
			for _, receiver := range d.registry.Keys(setting.Receiver) {
				if err := s.setLimit(receiver, int64(key), setting); err != nil {
					return err
				}
				d.notifyAtCommit(map[string]bool{receiver: true}, true)
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("limit receiver %s: %w", setting.Receiver, err)
	}
	d.turns.Forget()
	d.noter.Forget()
	return nil
}

func (s *step) setLimit(receiver string, key int64, setting flow.Setting) error {
	if _, err := s.change(touchRulesSQL, receiver, s.now); err != nil {
		return err
	}
	rows, err := collect(s.ctx, s, turns.ScanRuleRow, s.db.sql(`SELECT`+ruleColumnsSQL+` WHERE receiver = ? AND held_at IN (?, `+ownKeySQL+`)`), receiver, key)
	if err != nil {
		return err
	}
	switch rules, err := turns.Apply(setting, s.db.registry.Receiver(receiver), rows); {
	case err != nil:
		return err
	case rules == "":
		_, err = s.change(`DELETE FROM waybill_flow WHERE receiver = ? AND scope = ? AND held_at = ?`, receiver, string(setting.Scope), key)
		return err
	default:
		_, err = s.change(setRulesSQL, receiver, s.now, string(setting.Scope), key, rules)
		return err
	}
}

const (
	insertRulesSQL = `INSERT INTO waybill_flow (receiver, scope, held_at, rules, changed_at, seen_at) VALUES `
	onRulesSQL     = ` ON CONFLICT DO UPDATE SET changed_at = max(?2, changed_at + 1)`

	touchRulesSQL = insertRulesSQL + `(?1, 'receiver', ` + ownKeySQL + `, '{}', ?2, ?2)` + onRulesSQL
	setRulesSQL   = insertRulesSQL + `(?1, ?3, ?4, ?5, ?2, ?2)` + onRulesSQL + `, rules = ?5, seen_at = ?2`
)

// LockKeys does nothing, because SQLite has only one writer at a time.
func (d *database) LockKeys(context.Context, func(func(any) error) error) error { return nil }
