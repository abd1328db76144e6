package console

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/reach"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// A search that hasn't looked everywhere has to say so, or people take its "nothing" for a fact. The functions here return
// such a note, or "".

const searchOlder = "to search older ones, add --since, or since: in the dashboard"

// BeyondList is for the last page of a list.
func BeyondList(ctx context.Context, st store.Store, filter store.Filter) (string, error) {
	onlyOwed := filter.State != "" || (filter.Status != "" && !filter.Status.Settled())
	if onlyOwed || !filter.Since.IsZero() || reach.HasIndex(filter) || st.Tables().Dialect().Name == "SQLite" {
		return "", nil
	}
	top := filter.Before
	if top == 0 {
		newest, err := st.Deliveries(ctx, store.Filter{Limit: 1})
		if len(newest) == 0 {
			return "", err
		}
		top = newest[0].ID
	}
	if top <= reach.Deliveries {
		return "", nil
	}
	older := store.Filter{Status: waybill.Succeeded, Before: top - reach.Deliveries + 1}
	if n, err := st.Matching(ctx, store.CountRequest{Filter: older, UpTo: 1}); n == 0 {
		return "", err
	}
	return fmt.Sprintf("searched only the newest %s finished deliveries: %s", words.Grouped(reach.Deliveries), searchOlder), nil
}

// BeyondPayloads is for a search in payloads, which only reads the newest events unless it has a time.
func BeyondPayloads(ctx context.Context, st store.Store, wanted store.Search) (string, error) {
	if !wanted.Since.IsZero() {
		return "", nil
	}
	newest := cmp.Or(wanted.Events, port.SearchedEvents)
	const text = `SELECT id FROM %s ORDER BY id DESC LIMIT 1 OFFSET %d`
	db := st.Tables().Searching()
	table := "waybill_event" // the store puts in its namespace
	if db.Dialect() == sqldb.Postgres {
		table = "waybill.event"
	}
	older, err := sqldb.Find(ctx, db, "search events", scan.One[int64], fmt.Sprintf(text, table, newest))
	if len(older) == 0 {
		return "", err
	}
	return fmt.Sprintf("searched only the newest %s events: %s", words.Grouped(newest), searchOlder), nil
}

// BeyondErrors is for the errors since a time. receiver can be empty. It also returns a time that includes the latest of the
// earlier failures.
func BeyondErrors(ctx context.Context, st store.Store, receiver string, since time.Time) (string, time.Time, error) {
	earlier, err := st.Deliveries(ctx, store.Filter{Receiver: receiver, Status: waybill.Failed, SettledUntil: since, Limit: 1})
	if len(earlier) == 0 {
		return "", since, err
	}
	at := earlier[0].SettledAt.UTC()
	return "there are failed deliveries from before this period, such as one from " + at.Format(time.DateTime) + " UTC",
		at.Add(-time.Hour).Truncate(time.Minute), nil
}
