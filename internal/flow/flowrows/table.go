// Package flowrows has the rows that keep order and limits: the rules in table flow, and the states of keys in table
// flow_key. Operators read and change them through Table. Package internal/flow/turns applies them in a claim.
package flowrows

import (
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Table is what operators read and change.
type Table struct {
	store store.Store
	db    sqldb.Tables
}

// TableOf returns the Table of a store. Inside a transaction it works in that transaction.
func TableOf(st store.Store) Table {
	return Table{st, st.Tables()}
}

// statements are the texts for one database. @key is the held_at of a key, or of the whole receiver.
type statements struct {
	now string // the store's clock

	// These describe all receivers.
	allRules    string
	ownStates   string // of whole receivers
	waitCounts  string
	blockedKeys string // at most @limit of each receiver
	deferrals   string // returns receiver and held_at, including deferrals that no claim has read yet

	// These describe one @key of a @receiver.
	rules     string // also those of the whole receiver
	states    string // also that of the whole receiver
	countHeld string // deliveries

	// delayedRows returns the id, receiver and target of the ordinary rows of @events that have a key and were never due.
	delayedRows string
	// hold holds the row @id for its @key. requestHeld inserts the turn request that makes a claim find it.
	hold, requestHeld string

	// endDeferral inserts a turn request with turns.Resume for a @key of a @receiver.
	endDeferral string
	// touchRules changes the own row of @receiver. That locks its settings, and shows claims that a limit
	// has changed.
	touchRules string
	// setRules writes @rules for a @scope and a @key of a @receiver. deleteRules deletes that row.
	setRules, deleteRules string
}

// notNewestEventSQL lets a read of all states skip the rows of newest events by an index. There can be millions.
const notNewestEventSQL = `receiver > '` + stored.NewestEventReceiver + `'`

var feature = sqldb.NewFeature("order and limits", &postgres, &mysql, &sqlite)

func (t Table) sql() *statements { return feature.SQL(t.db) }

// Flows returns the receivers that have rules or keys with a turn, sorted. It reads all keys that have work.
func (t Table) Flows(ctx context.Context) ([]flow.State, error) {
	var all overview
	var now []time.Time
	sql := t.sql()
	err := t.db.Searching().Read(ctx,
		sqldb.Query(&now, scan.OneTime, sql.now),
		sqldb.Query(&all.Rules, ScanRuleRow, sql.allRules),
		sqldb.Query(&all.Own, scanOwnState, sql.ownStates),
		sqldb.Query(&all.Waits, scanWaitCount, sql.waitCounts),
		sqldb.Query(&all.Blocked, scanBlockedKey, sql.blockedKeys, named.Args{"limit": blockedShown}))
	if err != nil {
		return nil, fmt.Errorf("read the limits and the keys: %w", err)
	}
	all.Now = now[0]
	return all.states(), nil
}

// Wait says why the due deliveries of a key wait, as the last claim has found it.
func (t Table) Wait(ctx context.Context, receiver, target string) (flow.Wait, error) {
	var (
		now    []time.Time
		states []State
		rules  []RuleRow
		held   []int64
	)
	sql := t.sql()
	key := named.Args{"receiver": receiver, "key": stored.KeyOf(target).Time()}
	countHeld := sqldb.Query(&held, scan.One, sql.countHeld, key)
	countHeld.Long = true
	err := t.db.PlannedForArgs().Read(ctx,
		sqldb.Query(&now, scan.OneTime, sql.now),
		sqldb.Query(&states, ScanState, sql.states, key),
		sqldb.Query(&rules, ScanRuleRow, sql.rules, key),
		countHeld)
	if err != nil {
		return flow.Wait{}, fmt.Errorf("read why deliveries of receiver %s wait: %w", receiver, err)
	}
	return waitOf(states, rules, held[0], now[0]), nil
}

// Concurrency returns the limit that is in force for a whole receiver, or 0 if it doesn't have one.
func (t Table) Concurrency(ctx context.Context, receiver string) (int, error) {
	key := named.Args{"receiver": receiver, "key": stored.OwnKey.Time()}
	rules, err := sqldb.Find(ctx, t.db.PlannedForArgs(), "read the limit of receiver "+receiver, ScanRuleRow, t.sql().rules, key)
	return RulesOf(rules).Limit.Concurrency, err
}

// Rate is the rate of a whole receiver.
type Rate struct {
	PerSecond float64 // in force; 0 is no limit
	Burst     int     // runs that it allows after a long rest
	Free      int     // runs that it allows right now
}

// Rate reads how much of a receiver's rate the last claim has left.
func (t Table) Rate(ctx context.Context, receiver string, now time.Time) (Rate, error) {
	var states []State
	var rules []RuleRow
	key := named.Args{"receiver": receiver, "key": stored.OwnKey.Time()}
	err := t.db.PlannedForArgs().Read(ctx,
		sqldb.Query(&states, ScanState, t.sql().states, key),
		sqldb.Query(&rules, ScanRuleRow, t.sql().rules, key))
	if err != nil {
		return Rate{}, fmt.Errorf("read the rate of receiver %s: %w", receiver, err)
	}
	var own State
	if len(states) > 0 {
		own = states[0]
	}
	limit := RulesOf(rules).Limit.Whole() // probes come in rounds
	return Rate{limit.Rate, limit.Size(), limit.Free(limit.Refill(own.Bucket, now))}, nil
}

// Deferral is a deferred key.
type Deferral struct {
	Receiver string `dashboard:"show"`
	Key      stored.Key
}

// Deferrals returns the keys that wait because a run has returned waybill.Defer, including those without deliveries.
func (t Table) Deferrals(ctx context.Context) ([]Deferral, error) {
	const what = "read the deferred keys"
	read := func(r scan.Row, d *Deferral) error {
		var key time.Time
		err := r.Scan(&d.Receiver, scan.Time(&key))
		d.Key = stored.Key(key.UnixMicro())
		return err
	}
	return sqldb.Find(ctx, t.db.Searching(), what, read, t.sql().deferrals)
}

// EndDeferrals lets such keys continue.
func (t Table) EndDeferrals(ctx context.Context, keys []Deferral) error {
	requests := make([]sqldb.Statement, len(keys))
	for i, d := range keys {
		requests[i] = sqldb.Exec(t.sql().endDeferral, named.Args{"receiver": d.Receiver, "key": d.Key.Time()})
	}
	if err := t.db.WriteAndNotify(ctx, "", requests...); err != nil {
		return fmt.Errorf("end the deferral of %d keys: %w", len(keys), err)
	}
	return nil
}

// SetLimit stores an operator's values for all names of a renamed receiver. This process applies them at once, and
// other relays within 2 s. It refuses an impossible limit.
func (t Table) SetLimit(ctx context.Context, setting flow.Setting) error {
	if err := t.writeSetting(ctx, setting); err != nil {
		return fmt.Errorf("limit receiver %s: %w", setting.Receiver, err)
	}
	t.store.ForgetRules()
	return nil
}

func (t Table) writeSetting(ctx context.Context, setting flow.Setting) error {
	key, err := settingKey(setting)
	if err != nil {
		return err
	}
	return t.db.WriteInSteps(ctx, func(ctx context.Context, tx sqldb.Writer) error {
		for _, receiver := range t.store.Info().Registry.Keys(setting.Receiver) {
			if err := t.writeRules(ctx, tx, receiver, key, setting); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeRules changes the row of a setting for one name of its receiver.
func (t Table) writeRules(ctx context.Context, tx sqldb.Writer, receiver string, key stored.Key, s flow.Setting) error {
	sql, declared := t.sql(), t.store.Info().Registry.Receiver(receiver)
	row := named.Args{"receiver": receiver, "key": key.Time()}
	var before []RuleRow
	err := tx.Write(ctx,
		sqldb.Exec(sql.touchRules, named.Args{"receiver": receiver}),
		sqldb.Query(&before, ScanRuleRow, sql.rules, row))
	if err != nil {
		return err
	}
	rules, err := apply(s, declared, before)
	if err != nil {
		return err
	}
	scope := named.Args{"scope": string(s.Scope)}
	write := sqldb.Exec(sql.setRules, row, scope, named.Args{"rules": rules})
	if rules == "" {
		write = sqldb.Exec(sql.deleteRules, row, scope)
	}
	var lane string // all lanes, if this program does not declare the receiver
	if declared != nil {
		lane = declared.Lane
	}
	return tx.WriteAndNotify(ctx, lane, write)
}
