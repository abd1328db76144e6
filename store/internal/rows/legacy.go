package rows

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// Releases from before the Asynq Inspector recorded tasks without a label, so no index finds them by their id.
// The Inspector reads them once, and later only the rows that were added.

// UnlabelledSQL has the statements of Unlabelled, for one table.
type UnlabelledSQL struct {
	Last   string // the largest id, or 0
	Events string // those without a dedupe key, of the rows of @receiver with an id above @after
}

// Unlabelled is taskrows.Store.Unlabelled.
func Unlabelled(
	ctx context.Context, db sqldb.DB, sql UnlabelledSQL, receiver string, after int64,
) (events []int64, last int64, err error) {
	var largest []int64
	search := sqldb.Query(&events, scan.One, sql.Events, named.Args{"receiver": receiver, "after": after})
	search.Long = true
	if err := db.Read(ctx, sqldb.Query(&largest, scan.One, sql.Last), search); err != nil {
		return nil, 0, fmt.Errorf("look for tasks of earlier releases: %w", err)
	}
	return events, largest[0], nil
}
