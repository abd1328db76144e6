package unmatched

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Plug makes the prune treat an unmatched event like a failed one. Package subscription has the work of the relays, because
// it knows the receivers. The tables missed and watch are those of release 0.15.0: see TakeOver.
var Plug = plug.Feature{Tables: []string{"unmatched", "old_name", "missed", "watch"}, Keep: keep, Prune: prune}

// row is a row of an event that a prune could delete.
type row struct {
	event                   int64
	receiver, name, service string
	isOpen                  bool // the status reports it
	hasOwnKeep              bool
}

func readRows(ctx context.Context, p plug.Prune, events []int64) (rows []row, err error) {
	if len(events) == 0 {
		return nil, nil
	}
	read := func(r scan.Row, m *row) error {
		return r.Scan(&m.event, &m.receiver, &m.name, &m.service, &m.isOpen, &m.hasOwnKeep)
	}
	err = p.Tx.Write(ctx, sqldb.Query(&rows, read, feature.SQL(p.DB).ofEvents, named.Args{"ids": events}))
	return rows, err
}

// keep only lets a mark hold up a declared retention while the name is new.
func keep(ctx context.Context, p plug.Prune) (kept []int64, err error) {
	rows, err := readRows(ctx, p, slices.Concat(p.Events, p.Emptied))
	var groups []Group
	mayWait := func(m row) bool {
		return m.receiver == "" && (m.hasOwnKeep || (p.Request.KeepFailures && !p.Request.Chosen))
	}
	if err == nil && slices.ContainsFunc(rows, mayWait) {
		err = p.Tx.Write(ctx, In(p.DB).Statement(&groups))
	}
	isNew := map[[2]string]bool{}
	for _, g := range Compare(groups) {
		if g.IsNew() && g.now.Before(g.NewUntil) {
			isNew[[2]string{g.Name, g.Service}] = true
		}
	}
	for _, m := range rows {
		isAwaited := mayWait(m) && isNew[[2]string{m.name, m.service}]
		isKeptLikeFailure := slices.Contains(p.Emptied, m.event) || (!m.hasOwnKeep && p.Request.KeepsFailuresOf(m.service))
		if isAwaited || (m.isOpen && isKeptLikeFailure) {
			kept = append(kept, m.event)
		}
	}
	return kept, err
}

// prune deletes the rows with their events. Their names stay old, or each prune would make them new again.
func prune(ctx context.Context, p plug.Prune) error {
	rows, err := readRows(ctx, p, p.Events)
	if err != nil || len(rows) == 0 {
		return err
	}
	var writes []sqldb.Statement
	t, byReceiver, isOld := In(p.DB), map[string][]int64{}, map[[2]string]bool{}
	for _, m := range rows {
		byReceiver[m.receiver] = append(byReceiver[m.receiver], m.event)
		if key := [2]string{m.name, m.service}; m.receiver == "" && !isOld[key] {
			isOld[key], writes = true, append(writes, t.makeOld(m.name, m.service))
		}
	}
	for receiver, events := range byReceiver {
		for some := range slices.Chunk(events, rowsAtOnce) {
			writes = append(writes, t.delete(receiver, some))
		}
	}
	return p.Tx.Write(ctx, writes...)
}
