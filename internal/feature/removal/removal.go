// Package removal deletes a receiver, for waybill.Registry.Remove and for operators.
//
// A removal has two steps, because the second can take long. Begin empties the receiver's record, so that Fire stops writing
// rows for it, and records the removal. Sweep then cancels its waiting work. That can be repeated, which also catches the
// rows of transactions that were open, and of programs that have 0.15.0.
package removal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/feature/unmatched"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const (
	rowsAtOnce = 500
	// gapMargin allows for transactions that began before the removal, because an event has the time of its transaction.
	gapMargin = time.Hour
	// checkedEvents is the longest gap whose events are read to find out whether the receiver has missed any.
	checkedEvents = 10_000
	planningWait  = 10 * time.Second
)

// Names returns a receiver's name together with its former ones, whose rows are its work too, unless another service has them now.
func Names(records *owners.Records, name string) []string {
	own := records.Receiver(name)
	isOthers := func(other string) bool { return own != nil && records.IsOthers(other, own.Service) }
	return append([]string{name}, slices.DeleteFunc(records.Linked(name), isOthers)...)
}

// Begin removes a receiver, which may only have rows and no record. The status will report the work that was due before dueBefore.
func Begin(ctx context.Context, st store.Store, records *owners.Records, name string, dueBefore time.Time) error {
	db, recorded := st.Tables(), cmp.Or(records.Receiver(name), &owners.Receiver{})
	now, err := st.Now(ctx)
	if err != nil {
		return err
	}
	removal := owners.Removal{At: now, DueBefore: dueBefore, GapSince: clock.Latest(recorded.Added, now.Add(-gapMargin))}
	if removal.GapAfter, err = subscription.NewestEvent(ctx, db); err != nil {
		return err
	}
	for _, name := range Names(records, name) { // an unsubscribed name looks removed, but its gap can still be open
		if earlier, _, _ := records.Removal(name); removal.Earlier == nil && (earlier.HasGap || records.HasGap(name)) {
			earlier.Back = cmp.Or(earlier.Back, now)
			removal.Earlier, removal.GapSince = &earlier, earlier.GapSince
		}
	}
	var changes []sqldb.Statement
	for _, name := range Names(records, name) {
		rows, err := waiting(ctx, db, name)
		if err != nil {
			return err
		}
		removal.HadWork = removal.HadWork || len(rows) > 0
		if own := records.Receiver(name); own == nil || records.Same(own.Service, recorded.Service) {
			// If several processes remove it at once, the first one counts, because only that one has seen all of its work.
			record := declared.Fact{Kind: owners.RemovedKind, Name: name, Service: recorded.Service, Value: owners.Encode(removal)}.Add(db)
			if _, earlier, found := records.Removal(name); found {
				record = earlier.Update(db, owners.Encode(removal))
			}
			changes = append(changes, subscription.Ending(db, name), record)
			if own != nil {
				changes = append(changes, own.Update(db, owners.Encode(owners.Declaration{})))
			}
		}
	}
	return owners.Write(ctx, db, changes...)
}

// row is an unfinished delivery or placeholder.
type row struct {
	id, event int64
	dueAt     time.Time
}

// waiting returns the first pending deliveries and placeholders of a name.
func waiting(ctx context.Context, db sqldb.Tables, name string) ([]row, error) {
	deliveries, err := pending(ctx, db, name)
	if err != nil {
		return nil, err
	}
	placeholders, err := pending(ctx, db, stored.PlaceholderReceiver(name))
	return append(deliveries, placeholders...), err
}

func pending(ctx context.Context, db sqldb.Tables, receiver string) ([]row, error) {
	read := func(r scan.Row, w *row) error { return r.Scan(&w.id, &w.event, scan.Time(&w.dueAt)) }
	return sqldb.Find(ctx, db.Searching(), "find the waiting work of "+receiver, read, feature.SQL(db).pending,
		named.Args{"receiver": receiver, "limit": rowsAtOnce})
}

// Sweep cancels the work of a removed receiver, and returns how many rows that had. It stops if the receiver comes back.
func Sweep(ctx context.Context, st store.Store, name string) (cancelled int, err error) {
	for {
		records, err := owners.Read(ctx, st.Tables())
		if err != nil {
			return cancelled, err
		}
		isDone, names := true, Names(records, name)
		for _, one := range names {
			if !records.IsRemoved(one) {
				continue
			}
			n, dropped, err := sweepSome(ctx, st, records, one, names)
			if cancelled, isDone = cancelled+n, isDone && n+dropped == 0; err != nil {
				return cancelled, fmt.Errorf("cancel the work of the removed receiver %s: %w", one, err)
			}
		}
		if isDone {
			return cancelled, nil
		}
	}
}

// sweepSome handles the first rows of one of a receiver's names.
func sweepSome(ctx context.Context, st store.Store, records *owners.Records, name string, names []string) (cancelled, dropped int, err error) {
	if records.Receiver(name) == nil {
		cancelled, err = dropUnplanned(ctx, st.Tables(), name)
	} else {
		dropped, err = dropTwins(ctx, st.Tables(), name, names)
	}
	if removal, _, _ := records.Removal(name); err == nil && cancelled+dropped == 0 {
		cancelled, err = cancelSome(ctx, st, name, removal.DueBefore)
	}
	return cancelled, dropped, err
}

// dropUnplanned deletes the placeholders of a name that has never run, as after a refused deploy. If they were cancelled, they
// would also count as cancelled for the receiver that a later Rename gives that name to.
func dropUnplanned(ctx context.Context, db sqldb.Tables, name string) (int, error) {
	rows, err := pending(ctx, db, stored.PlaceholderReceiver(name))
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	ids := make([]int64, len(rows))
	for i, w := range rows {
		ids[i] = w.id
	}
	return len(ids), db.Write(ctx, sqldb.Exec(feature.SQL(db).drop, named.Args{"ids": ids}))
}

// dropTwins deletes those of a name's first placeholders whose event has a row under another of the receiver's names, as its
// planner would. A cancelled twin would count the event twice, and keep a retry of the other row from running. The first of
// the names keeps its placeholders.
func dropTwins(ctx context.Context, db sqldb.Tables, name string, names []string) (int, error) {
	if len(names) == 1 {
		return 0, nil
	}
	others := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
	args := named.Args{"receiver": stored.PlaceholderReceiver(name), "limit": rowsAtOnce, "yields": name != names[0]}
	args["names"] = append(stored.PlaceholderReceivers(others), others...)
	ids, err := sqldb.Find(ctx, db.Searching(), "find the placeholders of its other names", scan.One[int64], feature.SQL(db).twins, args)
	if err != nil || len(ids) == 0 {
		return 0, err
	}
	return len(ids), db.Write(ctx, sqldb.Exec(feature.SQL(db).drop, named.Args{"ids": ids}))
}

// cancelSome first frees the claimed rows, because no relay would ever do that for those of a killed worker.
func cancelSome(ctx context.Context, st store.Store, name string, dueBefore time.Time) (cancelled int, err error) {
	db := st.Tables()
	read := func(r scan.Row, m *waybill.Message) error {
		return r.Scan(&m.DeliveryID, &m.ClaimedBy, scan.Time(&m.ClaimedAt))
	}
	claims, err := sqldb.Find(ctx, db.Searching(), "find its claimed deliveries", read, feature.SQL(db).claimed,
		named.Args{"receiver": name, "limit": rowsAtOnce})
	if err == nil && len(claims) > 0 {
		_, err = st.Release(ctx, store.ReleaseRequest{Claims: claims})
	}
	if err != nil {
		return 0, err
	}
	rows, err := waiting(ctx, db, name)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	var ids, reported []int64
	for _, w := range rows {
		if ids = append(ids, w.id); w.dueAt.Before(dueBefore) {
			reported = append(reported, w.event)
		}
	}
	// The status only counts a noted event once its delivery is cancelled, so these needn't be one transaction.
	if err := unmatched.In(db).NoteRemoved(ctx, name, reported); err != nil {
		return 0, err
	}
	cancelled, _, err = st.Cancel(ctx, store.Filter{IDs: ids, Status: waybill.Pending, Limit: len(ids)})
	return cancelled, err
}

// NoteBack records that a removed receiver is declared again, and whether it has missed anything. events are its names and
// patterns.
func NoteBack(ctx context.Context, st store.Store, records *owners.Records, name string, events []string) (err error) {
	db := st.Tables()
	removal, fact, _ := records.Removal(name)
	if removal.Back, err = st.Now(ctx); err != nil {
		return err
	}
	fired, err := sqldb.Find(ctx, db.Searching(), "read the names of the events since the removal", scan.One[string],
		feature.SQL(db).eventNames, named.Args{"after": removal.GapAfter, "limit": checkedEvents})
	if err != nil {
		return err
	}
	isMissed := func(event string) bool { return stored.Includes(events, event) }
	removal.HasGap = removal.HadWork || removal.Earlier != nil || len(fired) == checkedEvents || slices.ContainsFunc(fired, isMissed)
	return owners.Write(ctx, db, fact.Update(db, owners.Encode(removal)))
}

// CloseGap makes the status stop offering the replay of what a receiver has missed while it was removed.
func CloseGap(ctx context.Context, db sqldb.Tables, records *owners.Records, name string) error {
	removal, fact, _ := records.Removal(name)
	removal.Back, removal.HasGap = cmp.Or(removal.Back, time.Now().UTC()), false
	return owners.Write(ctx, db, fact.Update(db, owners.Encode(removal)))
}

// AwaitRetried waits until the receiver's relay has planned the events from before its removal that an operator has
// retried. Otherwise a replay of the gap would put later events before them.
func AwaitRetried(ctx context.Context, db sqldb.Tables, records *owners.Records, name string) error {
	last, _, _ := records.Removal(records.GapName(name))
	names := Names(records, name) // those that may still have such events
	for began := time.Now(); time.Since(began) < planningWait; clock.Sleep(ctx, planningWait/100) {
		rows, err := pending(ctx, db, stored.PlaceholderReceiver(names[0]))
		if !slices.ContainsFunc(rows, func(w row) bool { return w.event <= last.GapAfter }) {
			names = names[1:]
		}
		if err != nil || len(names) == 0 {
			return err
		}
	}
	return input.Errorf("the relay of the ordered receiver %s hasn't planned the retried events yet, and they have to go first: "+
		"check that it is running, and try again", name)
}
