package failure

import (
	"context"
	"fmt"
	"maps"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// reported is a failure event, with what the history says about its delivery.
type reported struct {
	name         string
	hasFailed    bool // ever
	isFailed     bool // now: nobody has retried or dismissed it
	isUnreceived bool
	rows         []int64 // that can say so; a dismissal copies the error
}

// reportedTo returns the failure events among some events that a receiver asks for, by their ids.
func reportedTo(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) (map[int64]reported, error) {
	texts := feature.SQL(in.Tables())
	if len(events) == 0 {
		return nil, nil
	}
	type row struct {
		reported
		event, id int64
		outcome   string
		isCurrent bool
	}
	read := func(r scan.Row, h *row) error {
		return r.Scan(&h.event, &h.name, &h.id, &h.outcome, &h.isCurrent, &h.isUnreceived)
	}
	rows, err := sqldb.Find(ctx, in.Tables(), "look for replayed failure events", read, texts.replayed, named.Args{"ids": events})
	all := map[int64]reported{}
	for _, h := range rows {
		f, failed := all[h.event], h.outcome == string(waybill.Failed)
		f.name = h.name
		if failed {
			f.hasFailed, f.isFailed, f.isUnreceived = true, f.isFailed || h.isCurrent, f.isUnreceived || h.isUnreceived
		}
		if h.isUnreceived || !failed {
			f.rows = append(f.rows, h.id)
		}
		all[h.event] = f
	}
	maps.DeleteFunc(all, func(_ int64, f reported) bool { return !f.hasFailed || !asksFor(eventsOf(receiver), f.name) })
	return all, err
}

// Outdated returns the failure events among some events whose delivery isn't failed any more. A replay of those would refund
// an order that has been shipped, or that somebody has refunded by hand. A delivery that has failed again keeps all its
// events, because its failure only counts as dealt with when they have all been delivered.
func Outdated(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) (map[int64]bool, error) {
	failures, err := reportedTo(ctx, in, receiver, events)
	outdated := map[int64]bool{}
	for id, f := range failures {
		outdated[id] = !f.isFailed
	}
	return outdated, err
}

// NoteReplayed follows a replay of events, in its transaction. If one of them is a failure event that no receiver had got,
// its failure stops saying so, because a retry could otherwise ship what the replay refunds.
func NoteReplayed(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) error {
	failures, err := reportedTo(ctx, in, receiver, events)
	var rows []int64
	for _, f := range failures {
		if f.isUnreceived {
			rows = append(rows, f.rows...)
		}
	}
	if err != nil || len(rows) == 0 {
		return err
	}
	db := in.Tables()
	if err := db.Write(ctx, sqldb.Exec(feature.SQL(db).received, named.Args{"ids": rows, "remark": "; " + stored.Unreceived})); err != nil {
		return fmt.Errorf("record that failure events have been replayed: %w", err)
	}
	return nil
}
