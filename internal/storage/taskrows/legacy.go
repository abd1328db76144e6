package taskrows

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Releases from before the Asynq Inspector recorded tasks without a label, so no index finds them by their id.
// The Inspector reads them once, and later only the rows that were added.

func (t Table) Unlabelled(
	ctx context.Context, receiver string, archived bool, after int64,
) (events []int64, last int64, err error) {
	lastSQL := feature.SQL(t.db).lastDelivery
	if archived {
		lastSQL = feature.SQL(t.db).lastHistory
	}
	var largest []int64
	args := named.Args{"receiver": receiver, "after": after}
	search := sqldb.Query(&events, scan.One, feature.SQL(t.db).unlabelled(archived, after), args)
	search.Long = true
	if err := t.db.PlannedForArgs().Read(ctx, sqldb.Query(&largest, scan.One, lastSQL), search); err != nil {
		return nil, 0, fmt.Errorf("look for tasks of earlier releases: %w", err)
	}
	return events, largest[0], nil
}
