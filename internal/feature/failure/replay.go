package failure

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// reported is a failure event with a failed row of the history that it can stand for.
type reported struct {
	event         int64
	name          string
	row, delivery int64
	isUnreceived  bool
}

// reportedTo returns the failure events among some events that a receiver asks for.
func reportedTo(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) ([]reported, error) {
	texts := feature.SQL(in.Tables())
	if texts == nil || len(events) == 0 {
		return nil, nil
	}
	read := func(r scan.Row, f *reported) error {
		return r.Scan(&f.event, &f.name, &f.row, &f.delivery, &f.isUnreceived)
	}
	all, err := sqldb.Find(ctx, in.Tables(), "look for replayed failure events", read, texts.replayed, named.Args{"ids": events})
	return slices.DeleteFunc(all, func(f reported) bool { return !asksFor(eventsOf(receiver), f.name) }), err
}

// WithoutOutdated removes the failure events of deliveries that have been retried, and haven't failed again. A replay of
// those would refund an order that has been shipped since.
func WithoutOutdated(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) ([]int64, error) {
	failures, err := reportedTo(ctx, in, receiver, events)
	if len(failures) == 0 {
		return events, err
	}
	filter := store.Filter{Limit: -1}
	for _, f := range failures {
		filter.IDs = append(filter.IDs, f.delivery)
	}
	deliveries, err := in.Deliveries(ctx, filter)
	retried, outdated := map[int64]bool{}, map[int64]bool{}
	for _, d := range deliveries {
		retried[d.ID] = d.Status != waybill.Failed && d.Status != waybill.Cancelled
	}
	for _, f := range failures {
		outdated[f.event] = retried[f.delivery]
	}
	return slices.DeleteFunc(slices.Clone(events), func(id int64) bool { return outdated[id] }), err
}

// NoteReplayed follows a replay of events, in its transaction. If one of them is a failure event that no receiver had got,
// its failure stops saying so, because a retry could otherwise ship what the replay refunds.
func NoteReplayed(ctx context.Context, in store.Store, receiver *waybill.Receiver, events []int64) error {
	failures, err := reportedTo(ctx, in, receiver, events)
	var rows []int64
	for _, f := range failures {
		if f.isUnreceived {
			rows = append(rows, f.row)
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
