package flowrows

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// HoldDelayed applies flow.Rules.Holds to the rows of events that a retry or a replay has just written in tx. These
// write ordinary rows. That is enough for the due ones, because a claim sorts them into their keys.
//
// It also reads the rules that relays have stored, because a command can retry without the declarations.
func HoldDelayed(ctx context.Context, db sqldb.Tables, tx sqldb.Writer, reg *waybill.Registry, events []int64) error {
	if len(events) == 0 {
		return nil
	}
	type delayedRow struct {
		id               int64
		receiver, target string
	}
	var delayed []delayedRow
	var rules []RuleRow
	sql := feature.SQL(db)
	read := func(r scan.Row, row *delayedRow) error { return r.Scan(&row.id, &row.receiver, &row.target) }
	err := tx.Write(ctx, sqldb.Query(&delayed, read, sql.delayedRows, named.Args{"events": events}))
	if err == nil && len(delayed) > 0 {
		err = tx.Write(ctx, sqldb.Query(&rules, ScanRuleRow, sql.allRules))
	}
	byReceiver := ByReceiver(rules)
	var holds []sqldb.Statement
	for _, row := range delayed {
		own, ofRelays := flow.Declared(reg.Receiver(row.receiver)), RulesOf(byReceiver[row.receiver])
		either := flow.Rules{Ordered: own.Ordered || ofRelays.Ordered, Latest: own.Latest || ofRelays.Latest}
		if either.Holds(true, true) {
			args := named.Args{"id": row.id, "key": stored.KeyOf(row.target).Time()}
			holds = append(holds, sqldb.Exec(sql.hold, args), sqldb.Exec(sql.requestHeld, args))
		}
	}
	if err == nil && len(holds) > 0 {
		err = tx.Write(ctx, holds...)
	}
	if err != nil {
		return fmt.Errorf("keep the order of deliveries that are due later: %w", err)
	}
	return nil
}
