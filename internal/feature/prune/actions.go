package prune

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// ActionsKept is how long the record of an operator's action stays at least. It is written as the event's own Keep.
const ActionsKept = 365 * 24 * time.Hour

// keepActions is plug.Feature.Keep for the two cases in which an own Keep isn't enough. If a service keeps its events for
// longer than a year, the prune would delete the record's payload, which is all that it says. And a record may have been
// written without that Keep. Both get their Keep corrected, so that later passes don't find them due again.
func keepActions(ctx context.Context, p plug.Prune) (kept []int64, err error) {
	due := slices.Concat(p.Events, p.Emptied)
	if len(due) == 0 {
		return nil, nil
	}
	sql := feature.SQL(p.DB)
	read := func(r scan.Row, id *int64) error {
		var isRecent bool
		err := r.Scan(id, &isRecent)
		if isRecent || slices.Contains(p.Emptied, *id) {
			kept = append(kept, *id)
		}
		return err
	}
	if err := p.Tx.Write(ctx, sqldb.Query(new([]int64), read, sql.actionsAmong, named.Args{"ids": due})); err != nil || p.Request.DryRun {
		return kept, err
	}
	for ids := range slices.Chunk(kept, 500) { // MySQL would scan the table for more
		if err := p.Tx.Write(ctx, sqldb.Exec(sql.correctKeep, named.Args{"ids": ids})); err != nil {
			return nil, err
		}
	}
	return kept, nil
}
