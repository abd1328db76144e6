// Package erasure erases the payloads, headers, errors and answers of finished events, and leaves their rows.
//
// An erased event can't run again, so an erasure must not meet a delivery that is unfinished, or that becomes so. A retry
// and a replay lock the event, and skip it if its payload is gone. So an erasure locks it too, and only then looks at its
// deliveries. Relays can also give an event to a new receiver without that lock, but only while it has a mark in package
// unmatched. A marked event therefore counts as unfinished.
//
// search.go finds the selected events, and this file checks and erases them.
package erasure

import (
	"context"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
)

// idsAtOnce is how many events one statement reads.
const idsAtOnce = 500

// Survey describes some events together with their failure events, which quote them. Its lists are sorted.
type Survey struct {
	Found      []int64 // those that exist and aren't in the log of actions
	Left       []int64 // those that have something to erase
	Unfinished []int64
	Failed     []int64 // those with a failed delivery that nobody has retried or dismissed
}

// Inspect returns the Survey of some events.
func Inspect(ctx context.Context, db sqldb.Tables, events []int64) (s Survey, err error) {
	db = db.Searching()
	if err := db.CheckVisible(ctx, "event", "delivery", "history"); err != nil {
		return s, err
	}
	sql := feature.SQL(db)
	read := func(r scan.Row, id *int64) error {
		var has [3]bool
		err := r.Scan(id, &has[0], &has[1], &has[2])
		for i, list := range []*[]int64{&s.Left, &s.Unfinished, &s.Failed} {
			if has[i] {
				*list = append(*list, *id)
			}
		}
		return err
	}
	// The reads follow the way of an event, so that one which moves on in between is still seen: a mark becomes a delivery,
	// and a delivery fires its failure event.
	for events = slices.Clone(events); len(events) > 0; {
		some := events[:min(len(events), idsAtOnce)]
		marked, err := unmatched.In(db).Marked(ctx, some, 0)
		if err != nil {
			return s, err
		}
		var found, copies []int64
		args := named.Args{"ids": some}
		if err := db.Read(ctx, sqldb.Query(&found, read, sql.states, args), sqldb.Query(&copies, scan.One, sql.failureEvents, args)); err != nil {
			return s, fmt.Errorf("read the state of the events: %w", err)
		}
		s.Found, s.Unfinished = append(s.Found, found...), append(s.Unfinished, marked...)
		events = append(events[len(some):], copies...)
	}
	for _, list := range []*[]int64{&s.Found, &s.Left, &s.Unfinished, &s.Failed} {
		*list = slices.Compact(slices.Sorted(slices.Values(*list)))
	}
	return s, nil
}

// Lock is Inspect for a transaction at READ COMMITTED. Until that ends, nothing can give the events a delivery.
func Lock(ctx context.Context, tx sqldb.Tables, events []int64) (Survey, error) {
	if err := tx.WriteAndLock(ctx, sqldb.Collect(new([]int64), scan.One, feature.SQL(tx).lock(named.Args{"ids": events}))); err != nil {
		return Survey{}, fmt.Errorf("lock the events: %w", err)
	}
	return Inspect(ctx, tx, events)
}

// Erase is for events that the transaction has locked. It also has the Outboxes delete their copies in Asynq's archive.
func Erase(ctx context.Context, tx sqldb.Tables, events []int64) error {
	if err := taskrows.RecordPruned(ctx, tx, tx, events); err != nil { // first, because a header has the task's id
		return err
	}
	sql, args := feature.SQL(tx), named.Args{"ids": events}
	return tx.Searching().Write(ctx, sql.eraseEvents(args), sql.eraseAttempts(args))
}
