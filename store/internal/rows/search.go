package rows

import (
	"cmp"
	"context"
	"strconv"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/jsonvalue"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const oldestSearchedSQL = `SELECT id FROM waybill_event ORDER BY id DESC LIMIT 1 OFFSET @skipped`

// SearchEvents is store.Store.FindEvents for MySQL and SQLite. It compares the value in Go, because their JSON functions
// change numbers or refuse deep payloads. The database only leaves out the payloads that cannot have it. selectSQL reads
// events, and ends before its WHERE.
func SearchEvents(
	ctx context.Context, db sqldb.DB, selectSQL string, conditions func(store.EventFilter) *Where, search store.Search,
) (found []*waybill.Event, err error) {
	filter := store.EventFilter{Since: search.Since, Until: search.Until}
	if search.Since.IsZero() {
		older, err := sqldb.Find(ctx, db, "search events", scan.One[int64], oldestSearchedSQL, named.Args{"skipped": NewestEvents(search)})
		if err != nil {
			return nil, err
		}
		filter.After = cmp.Or(older...)
	}
	const page = 100
	for {
		where := conditions(filter)
		if search.Headers != "" {
			where.AddValue(`instr(headers, %s) > 0`, search.Headers)
		} else { // a text can also be written with escapes
			where.AddValue(`(instr(payload, %s) > 0 OR instr(payload, `+where.Param(`\`)+`) > 0)`, search.Value)
		}
		text := selectSQL + ` WHERE ` + where.SQL() + ` ORDER BY id DESC LIMIT ` + strconv.Itoa(page)
		candidates, err := sqldb.Find(ctx, db, "search events", scan.Event, text, where.Args...)
		if err != nil {
			return nil, err
		}
		for _, event := range candidates {
			if search.Headers != "" || jsonvalue.Has(event.Payload, search.Path, search.Value) {
				found = append(found, event)
			}
			if len(found) == Limit(search.Limit) {
				return found, nil
			}
			filter.Before = event.ID
		}
		if len(candidates) < page {
			return found, nil
		}
	}
}
