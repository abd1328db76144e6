package subscription

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// Begin writes the subscription of a receiver that has been waiting for its name, if it is declared with one. Call it in the
// transaction of the hand-over. The receiver's relay would only subscribe when it notices, and miss the events until then.
func Begin(ctx context.Context, tables sqldb.Tables, name string, d owners.Declaration) error {
	if !d.Subscribes {
		return nil
	}
	db := tables.(Store)
	now, err := db.Now(ctx)
	if err != nil {
		return err
	}
	all, err := sqldb.Find(ctx, db, "read the subscriptions", ScanRow, feature.SQL(db).all)
	if err != nil {
		return err
	}
	row := ownRows(all, []string{name}, now, true)[0]
	events := map[string]time.Time{}
	maps.Copy(events, row.events)
	maps.Copy(events, d.Events)
	read := row.revision
	row.revision, row.lane, row.events, row.servedAt = newRevision(), d.Lane, events, now
	var written int64
	write := sqldb.Exec(feature.SQL(db).write, row.args(), named.Args{"read_revision": read})
	if err := db.Write(ctx, counting(&written, write)); err != nil || written > 0 {
		return err
	}
	return fmt.Errorf("a relay has just changed the subscription of %s: try again", name)
}
