package rows

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store/internal/turns"
)

// LimitsSQL has the statements with which operators read and change order and limits. Package turns has the
// order of their columns. @key is the held_at of a key, or of the whole receiver.
//
// The DB returns flow.ErrOldTables if its tables are too old for them.
type LimitsSQL struct {
	Now string // the store's clock

	// These describe all receivers.
	AllRules    string
	OwnStates   string // of whole receivers
	WaitCounts  string
	BlockedKeys string // at most @limit of each receiver
	Deferrals   string // returns receiver and held_at, including deferrals that no claim has read yet

	// These describe one @key of a @receiver.
	Rules     string // also those of the whole receiver
	States    string // also that of the whole receiver
	CountHeld string // deliveries

	// EndDeferral inserts a turn request with turns.Resume for a @key of a @receiver.
	EndDeferral string
	// TouchRules changes the own row of @receiver. That locks its settings, and shows claims that a limit
	// has changed.
	TouchRules string
	// SetRules writes @rules for a @scope and a @key of a @receiver. DeleteRules deletes that row.
	SetRules, DeleteRules string
}

// Flows returns the receivers that have rules or keys with a turn. Old tables have none.
func Flows(ctx context.Context, db sqldb.DB, sql LimitsSQL) ([]flow.State, error) {
	var all turns.Overview
	var now []time.Time
	err := db.Read(ctx,
		sqldb.Query(&now, scan.OneTime, sql.Now),
		sqldb.Query(&all.Rules, turns.ScanRuleRow, sql.AllRules),
		sqldb.Query(&all.Own, turns.ScanOwnState, sql.OwnStates),
		sqldb.Query(&all.Waits, turns.ScanWaitCount, sql.WaitCounts),
		sqldb.Query(&all.Blocked, turns.ScanBlockedKey, sql.BlockedKeys, named.Args{"limit": turns.BlockedShown}))
	switch {
	case errors.Is(err, flow.ErrOldTables):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read the limits and the keys: %w", err)
	}
	all.Now = now[0]
	return all.States(), nil
}

// Wait returns why the due deliveries of a key wait.
func Wait(ctx context.Context, db sqldb.DB, sql LimitsSQL, receiver, target string) (flow.Wait, error) {
	var (
		now    []time.Time
		states []turns.State
		rules  []turns.RuleRow
		held   []int64
	)
	key := named.Args{"receiver": receiver, "key": stored.KeyOf(target).Time()}
	countHeld := sqldb.Query(&held, scan.One, sql.CountHeld, key)
	countHeld.Long = true
	err := db.Read(ctx,
		sqldb.Query(&now, scan.OneTime, sql.Now),
		sqldb.Query(&states, turns.ScanState, sql.States, key),
		sqldb.Query(&rules, turns.ScanRuleRow, sql.Rules, key),
		countHeld)
	switch {
	case errors.Is(err, flow.ErrOldTables):
		return flow.Wait{}, nil
	case err != nil:
		return flow.Wait{}, fmt.Errorf("read why deliveries of receiver %s wait: %w", receiver, err)
	}
	return turns.WaitOf(states, rules, held[0], now[0]), nil
}

// Deferrals is that of port.Driver. Old tables have none.
func Deferrals(ctx context.Context, db sqldb.DB, sql LimitsSQL) ([]port.Deferral, error) {
	read := func(r scan.Row, d *port.Deferral) error {
		var key time.Time
		err := r.Scan(&d.Receiver, scan.Time(&key))
		d.Key = stored.Key(key.UnixMicro())
		return err
	}
	found, err := sqldb.Find(ctx, db, "read the deferred keys", read, sql.Deferrals)
	if errors.Is(err, flow.ErrOldTables) {
		return nil, nil
	}
	return found, err
}

// EndDeferrals is that of port.Driver.
func EndDeferrals(ctx context.Context, db sqldb.DB, sql LimitsSQL, keys []port.Deferral) error {
	requests := make([]sqldb.Statement, len(keys))
	for i, d := range keys {
		requests[i] = sqldb.Exec(sql.EndDeferral, named.Args{"receiver": d.Receiver, "key": d.Key.Time()})
	}
	if err := db.WriteAndNotify(ctx, "", requests...); err != nil {
		return fmt.Errorf("end the deferral of %d keys: %w", len(keys), err)
	}
	return nil
}

// SetLimit stores an operator's values for all names of a receiver. It makes receivers and requester forget the
// rules that they have read, so that this process applies the new ones at once.
func SetLimit(
	ctx context.Context, db sqldb.DB, sql LimitsSQL, receivers *turns.Receivers, requester *turns.Requester, setting flow.Setting,
) error {
	key, err := turns.SettingKey(setting)
	if err == nil {
		change := limitChange{sql: sql, registry: receivers.Registry, setting: setting, key: key.Time()}
		err = db.WriteInSteps(ctx, change.write)
	}
	if err != nil {
		return fmt.Errorf("limit receiver %s: %w", setting.Receiver, err)
	}
	receivers.Forget()
	requester.Forget()
	return nil
}

// limitChange is the transaction of SetLimit.
type limitChange struct {
	sql      LimitsSQL
	registry *waybill.Registry
	setting  flow.Setting
	key      time.Time
}

func (c limitChange) write(ctx context.Context, tx sqldb.Writer) error {
	for _, receiver := range c.registry.Keys(c.setting.Receiver) {
		key := named.Args{"receiver": receiver, "key": c.key}
		var before []turns.RuleRow
		err := tx.Write(ctx,
			sqldb.Exec(c.sql.TouchRules, named.Args{"receiver": receiver}),
			sqldb.Query(&before, turns.ScanRuleRow, c.sql.Rules, key))
		if err != nil {
			return err
		}
		rules, err := turns.Apply(c.setting, c.registry.Receiver(receiver), before)
		if err != nil {
			return err
		}
		scope := named.Args{"scope": string(c.setting.Scope)}
		write := sqldb.Exec(c.sql.SetRules, key, scope, named.Args{"rules": rules})
		if rules == "" {
			write = sqldb.Exec(c.sql.DeleteRules, key, scope)
		}
		if err := tx.WriteAndNotify(ctx, ReceiverLane(c.registry, receiver), write); err != nil {
			return err
		}
	}
	return nil
}
