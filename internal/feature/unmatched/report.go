package unmatched

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// countedRows limits the count of one group, because it can have millions of rows.
const countedRows = 10_000

// Open is a group whose events are waiting for an operator, or for their first receiver.
type Open struct {
	Group
	Events  int64
	Pruned  int64 // of Events; they or their payloads have been deleted
	Partial bool  // there can be more
}

// Reported returns the groups that nobody has got, the oldest first.
func (t Table) Reported(ctx context.Context) ([]Group, error) {
	groups, err := t.Groups(ctx)
	groups = slices.DeleteFunc(groups, func(g Group) bool { return !g.isReported() })
	slices.SortStableFunc(groups, func(a, b Group) int { return a.Since.Compare(b.Since) })
	return groups, err
}

// Count leaves out the events that have been replayed or retried since. names are all names of its receiver.
func (t Table) Count(ctx context.Context, g Group, names []string) (Open, error) {
	read := func(r scan.Row, o *Open) error { return r.Scan(&o.Events, &o.Pruned, scan.Time(&g.Since)) }
	open, err := sqldb.FindOne(ctx, t.db, "count the unmatched events named "+g.Name, read, t.sql.count,
		g.args(0, countedRows), withPlaceholders(names))
	open.Group, open.Partial = g, open.Events == countedRows
	return open, err
}

func withPlaceholders(names []string) named.Args {
	return named.Args{"names": append(stored.PlaceholderReceivers(names), names...)}
}

// ForgetRepaired deletes the rows that Count leaves out, so that it doesn't have to pass them any more.
func (t Table) ForgetRepaired(ctx context.Context, g Group, names []string) error {
	if g.IsNew() { // further receivers may still get them
		return nil
	}
	return t.deleteAll(ctx, g, t.sql.repaired, withPlaceholders(names))
}

// Dismiss deletes the first rows of a group that Count includes, among those after an event that were fired until a time.
// It returns their events in order.
func (t Table) Dismiss(ctx context.Context, g Group, names []string, after int64, until time.Time) ([]int64, error) {
	events, err := t.next(ctx, g, after, t.sql.open, withPlaceholders(names), named.Args{"until": until})
	if err != nil || len(events) == 0 {
		return nil, err
	}
	writes := []sqldb.Statement{t.delete(g.Receiver, events)}
	if g.Cause == NoReceiver {
		writes = append(writes, t.makeOld(g.Name, g.Service), sqldb.Exec(t.sql.deleteFound, named.Args{"ids": events}))
	}
	if err := t.db.Write(ctx, writes...); err != nil {
		return nil, fmt.Errorf("dismiss %d events named %s: %w", len(events), g.Name, err)
	}
	return events, nil
}

// NoteRemoved records that the removal of a receiver cancels its deliveries of these events.
func (t Table) NoteRemoved(ctx context.Context, receiver string, events []int64) error {
	if len(events) == 0 {
		return nil
	}
	return t.db.Write(ctx, sqldb.Exec(t.sql.noteRemoved, named.Args{"receiver": receiver, "ids": events}))
}
