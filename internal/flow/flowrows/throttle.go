package flowrows

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// leastExtension keeps runs that end together from each writing a pause, because every change of the rules makes a
// relay count the receiver's claimed rows again.
const leastExtension = time.Second

// Throttle is store.Store.Pause for one key, with the cause store.Throttled. It never shortens a pause, and never
// replaces one that has another cause.
func (t Table) Throttle(ctx context.Context, target string, request store.PauseRequest) error {
	var now []time.Time
	var rows []RuleRow
	key, receiver := stored.KeyOf(target), named.Args{"receiver": request.Receiver}
	readRules := func() sqldb.Statement {
		rows = nil
		return sqldb.Query(&rows, ScanRuleRow, t.sql().rules, receiver, named.Args{"key": key.Time()})
	}
	if err := t.db.PlannedForArgs().Read(ctx, sqldb.Query(&now, scan.OneTime, t.sql().now), readRules()); err != nil {
		return err
	}
	pause := flow.Pause{By: request.By, Reason: request.Reason, Cause: store.Throttled, Since: now[0], Until: now[0].Add(request.For)}
	if yields(pause, target, rows) {
		return nil
	}
	defer t.store.ForgetRules()
	return t.db.WriteInSteps(ctx, func(ctx context.Context, tx sqldb.Writer) error {
		// An operator can have paused the key since the read, so this one holds the lock.
		if err := tx.Write(ctx, sqldb.Exec(t.sql().touchRules, receiver), readRules()); err != nil || yields(pause, target, rows) {
			return err
		}
		setting := flow.Setting{Receiver: request.Receiver, Scope: flow.OneKey, Target: target, Pause: &pause}
		return t.writeRules(ctx, tx, request.Receiver, key, setting)
	})
}

// yields reports whether the key already has a pause that must stay.
func yields(next flow.Pause, target string, rows []RuleRow) bool {
	old, isPaused := pausesOf(rows, next.Since)[target]
	return isPaused && (old.Cause != next.Cause || next.Until.Sub(old.Until) < leastExtension)
}
