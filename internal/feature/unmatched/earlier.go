package unmatched

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// TakeOver turns into marks what release 0.15.0 has recorded in table missed. The migration has copied its earlier findings,
// but that release keeps running until the deploy, and can come back.
func (t Table) TakeOver(ctx context.Context) error {
	for {
		events, err := sqldb.Find(ctx, t.db, "read the findings of release 0.15.0", scan.One[int64], t.sql.found, named.Args{"limit": rowsAtOnce})
		if err != nil || len(events) == 0 {
			return err
		}
		ids := named.Args{"ids": events}
		if err := t.db.Write(ctx, sqldb.Exec(t.sql.markFound, ids), sqldb.Exec(t.sql.deleteFound, ids)); err != nil {
			return fmt.Errorf("take over the findings of release 0.15.0: %w", err)
		}
	}
}
