package taskrows

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Unlabelled returns the events without a label of a receiver's owed or archived rows. Releases from before the Asynq
// Inspector recorded such tasks, and no index finds them by their id.
func Unlabelled(ctx context.Context, db sqldb.Tables, receiver string, archived bool) (events []int64, err error) {
	text := feature.SQL(db).unlabelledOwed
	if archived {
		text = feature.SQL(db).unlabelledArchived
	}
	search := sqldb.Query(&events, scan.One, text, named.Args{"receiver": receiver})
	search.Long = true
	if err := db.PlannedForArgs().Read(ctx, search); err != nil {
		return nil, fmt.Errorf("look for tasks of earlier releases: %w", err)
	}
	return events, nil
}
