package rows

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/sqldb/named"
	"github.com/waybill-go/waybill/internal/sqldb/scan"
)

// missesAtOnce is how many rows of table missed one statement changes.
const missesAtOnce = 1000

// MissSQL has the statements of MissTables. @watches is a JSON array of port.Watch, and @misses one of missRow.
type MissSQL struct {
	Watches       string // returns the columns of watch
	AddWatches    string // @watches, @checked
	RemoveWatches string // @watches
	Advance       string // @watches, @from, @to; returns true for each row that it has changed
	NewestEvent   string
	OpenFires     string // returns a text for each transaction; empty if ids are in the order of the commits

	StepEnd       string // @after, @until, @events, @rows; returns the last id of a step
	RoutesOfRange string // @after, @until; see routes
	RoutesOfIDs   string // @ids
	WatchesBehind string // @event, @unconfirmed; is Watches for a prune
	Record        string // @misses, @confirmed
	RecordByID    string // @kind, @ids; skips the expected names, and returns the event of each new row

	Receivers string
	Confirm   string // @receivers
	Read      string // @receiver, @names, @n; returns kind, event_id, event, recorded_at and whether it is pruned
	Delivered string // @receiver, @names, @kind, @after, @n; returns event_id and whether it has a delivery
	Dismissed string // @receiver, @names, @kind, @pruned, @event, @after, @until, @n; returns event_id
	Delete    string // @receiver, @kind, @ids
}

// MissTables implements port.MissTables.
type MissTables struct {
	DB  sqldb.DB
	SQL *MissSQL
}

func (t MissTables) Watches(ctx context.Context) ([]port.Watch, error) {
	return sqldb.Find(ctx, t.DB, "read how far events are checked", scanWatch, t.SQL.Watches)
}

func scanWatch(r scan.Row, w *port.Watch) error {
	var kind, names string
	if err := r.Scan(&w.Receiver, &kind, &w.Event, &names, &w.Checked); err != nil {
		return err
	}
	w.Kind = port.MissKind(kind)
	return json.Unmarshal([]byte(names), &w.Names)
}

func (t MissTables) AddWatches(ctx context.Context, watches []port.Watch, checked int64) error {
	args := named.Args{"watches": jsonList(watches), "checked": checked}
	if err := t.DB.Write(ctx, sqldb.Exec(t.SQL.AddWatches, args)); err != nil {
		return fmt.Errorf("record which events the receivers declare: %w", err)
	}
	return nil
}

func (t MissTables) RemoveWatches(ctx context.Context, watches []port.Watch) error {
	if err := t.DB.Write(ctx, sqldb.Exec(t.SQL.RemoveWatches, named.Args{"watches": jsonList(watches)})); err != nil {
		return fmt.Errorf("record which events the receivers no longer declare: %w", err)
	}
	return nil
}

func (t MissTables) Firing(ctx context.Context) (firing port.Firing, err error) {
	var newest []int64
	statements := []sqldb.Statement{sqldb.Query(&newest, scan.One, t.SQL.NewestEvent)}
	if t.SQL.OpenFires != "" {
		statements = append(statements, sqldb.Query(&firing.Open, scan.One, t.SQL.OpenFires))
	}
	if err := t.DB.Read(ctx, statements...); err != nil {
		return port.Firing{}, fmt.Errorf("find the newest event: %w", err)
	}
	firing.Newest = newest[0]
	return firing, nil
}

func (t MissTables) Advance(ctx context.Context, watches []port.Watch, checked int64) (bool, error) {
	var changed []bool
	args := named.Args{"watches": jsonList(watches), "from": watches[0].Checked, "to": checked}
	if err := t.DB.Write(ctx, sqldb.Query(&changed, scan.One, t.SQL.Advance, args)); err != nil {
		return false, fmt.Errorf("record that the events up to %d are checked: %w", checked, err)
	}
	return len(changed) == len(watches), nil
}

func (t MissTables) RecordUnmatched(ctx context.Context, events []int64) ([]string, error) {
	return t.recordByID(ctx, port.Unmatched, events)
}

func (t MissTables) recordByID(ctx context.Context, kind port.MissKind, events []int64) (names []string, err error) {
	args := named.Args{"kind": string(kind), "ids": jsonList(events)}
	if err := t.DB.Write(ctx, sqldb.Query(&names, scan.One, t.SQL.RecordByID, args)); err != nil {
		return nil, fmt.Errorf("record %d events without a receiver: %w", len(events), err)
	}
	return names, nil
}

func (t MissTables) Receivers(ctx context.Context) ([]string, error) {
	return sqldb.Find(ctx, t.DB, "find receivers with missed events", scan.One[string], t.SQL.Receivers)
}

func (t MissTables) Confirm(ctx context.Context, receivers []string) error {
	if err := t.DB.Write(ctx, sqldb.Exec(t.SQL.Confirm, named.Args{"receivers": receivers})); err != nil {
		return fmt.Errorf("confirm the missed events that a prune has found: %w", err)
	}
	return nil
}

func (t MissTables) Read(ctx context.Context, receiver string, names []string, n int) ([]port.Miss, error) {
	read := func(r scan.Row, miss *port.Miss) error {
		var kind string
		err := r.Scan(&kind, &miss.EventID, &miss.Event, scan.Time(&miss.RecordedAt), &miss.Pruned)
		miss.Receiver, miss.Kind = receiver, port.MissKind(kind)
		if miss.Pruned && miss.Kind == port.Missed {
			miss.Kind = port.MissedPruned
		}
		return err
	}
	args := named.Args{"receiver": receiver, "names": names, "n": n}
	return sqldb.Find(ctx, t.DB, "read the missed events of "+receiver, read, t.SQL.Read, args)
}

func (t MissTables) Clear(ctx context.Context, receiver string, names []string, after int64) (next int64, err error) {
	type missed struct {
		event     int64
		delivered bool
	}
	read := func(r scan.Row, m *missed) error { return r.Scan(&m.event, &m.delivered) }
	kind := port.Missed
	if receiver == "" {
		kind = port.Unmatched
	}
	args := named.Args{"receiver": receiver, "names": names, "kind": string(kind), "after": after, "n": missesAtOnce}
	found, err := sqldb.Find(ctx, t.DB, "find the replayed events of "+receiver, read, t.SQL.Delivered, args)
	if err != nil {
		return 0, err
	}
	var delivered []int64
	for _, miss := range found {
		if miss.delivered {
			delivered = append(delivered, miss.event)
		}
	}
	if len(found) == missesAtOnce {
		next = found[len(found)-1].event
	}
	return next, t.delete(ctx, receiver, kind, delivered)
}

func (t MissTables) Dismiss(ctx context.Context, d port.Dismissal) ([]int64, error) {
	kind := d.Kind
	if kind == port.MissedPruned {
		kind = port.Missed
	}
	events, err := sqldb.Find(ctx, t.DB, "read the missed events of "+d.Receiver, scan.One[int64], t.SQL.Dismissed, named.Args{
		"receiver": d.Receiver, "names": d.Names, "kind": string(kind), "pruned": d.Kind == port.MissedPruned,
		"event": d.Event, "after": d.After, "until": d.Until, "n": missesAtOnce,
	})
	if err == nil && d.Always && !d.DryRun && len(events) > 0 {
		_, err = t.recordByID(ctx, port.Expected, events[len(events)-1:])
	}
	if err != nil || d.DryRun {
		return events, err
	}
	return events, t.delete(ctx, d.Receiver, kind, events)
}

func (t MissTables) delete(ctx context.Context, receiver string, kind port.MissKind, events []int64) error {
	if len(events) == 0 {
		return nil
	}
	args := named.Args{"receiver": receiver, "kind": string(kind), "ids": jsonList(events)}
	if err := t.DB.Write(ctx, sqldb.Exec(t.SQL.Delete, args)); err != nil {
		return fmt.Errorf("delete %d records of missed events of %s: %w", len(events), receiver, err)
	}
	return nil
}

// NextEvent is the statement of a poll that sets hint.Work.NextEvent. Its text returns the last id that was drawn.
func NextEvent(work *hint.Work, text string) sqldb.Statement {
	each := func(r scan.Row) error {
		var newest int64
		err := r.Scan(&newest)
		work.NextEvent = newest + 1
		return err
	}
	return sqldb.Statement{Text: text, Reset: func() {}, Each: each}
}

// jsonList puts a list into one parameter that both databases can read.
func jsonList[T any](values []T) string {
	if len(values) == 0 {
		return "[]"
	}
	text, _ := json.Marshal(values) // cannot fail on strings and numbers
	return string(text)
}
