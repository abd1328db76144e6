// Package replay decides which deliveries a receiver gets of events that are stored already. The stores run it for
// store.Store.Replay, and package subscription uses it to plan placeholders.
package replay

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// The sizes of a replay's reads and writes.
const (
	eventsAtOnce = 500 // their payloads are in memory
	RowsAtOnce   = 5000
)

// Tables are the rows of one receiver, inside a transaction.
type Tables interface {
	// Lock locks and returns events that can run. With Query.Missed, it omits those that have a delivery.
	Lock(ctx context.Context, query Query) ([]*waybill.Event, error)
	// Plan calls Replay.Registry.Plan with the transaction in ctx.
	Plan(ctx context.Context, event *waybill.Event) (*waybill.Plan, error)
	// Existing reads both tables with one statement, because a delivery can move between two.
	Existing(ctx context.Context, events []int64) ([]ExistingDelivery, error)
	// Write returns the rows that it wrote. It omits those with a unique key that is in use.
	Write(ctx context.Context, rows []Row) ([]DeliveryKey, error)
}

// Query selects the next events of a replay.
type Query struct {
	store.EventFilter
	Names  []string // patterns in which * is any text; nil matches all events
	Missed bool
}

// DeliveryKey identifies a delivery of a receiver.
type DeliveryKey struct {
	Event  int64
	Target string
}

// ScanDeliveryKey reads the fields in their order.
func ScanDeliveryKey(r scan.Row, key *DeliveryKey) error { return r.Scan(&key.Event, &key.Target) }

// ExistingDelivery is a delivery that the receiver has.
type ExistingDelivery struct {
	DeliveryKey
	ID            int64
	SettledAt     time.Time // zero while it is owed
	isPlaceholder bool
}

// StandsForAll reports whether the row is a placeholder for all deliveries of its event.
func (e ExistingDelivery) StandsForAll() bool { return e.isPlaceholder && e.Target == "" }

// ScanExisting reads the exported fields in their order, and then the receiver.
func ScanExisting(r scan.Row, e *ExistingDelivery) error {
	var receiver string
	err := r.Scan(&e.Event, &e.Target, &e.ID, scan.Time(&e.SettledAt), &receiver)
	_, e.isPlaceholder = stored.Subscriber(receiver)
	return err
}

// Row is a delivery to write. It is due at the later of DueAt and now.
type Row struct {
	waybill.PlannedDelivery
	Event   int64
	Reopens int64 // the id of a settled delivery, or 0 for a new one
}

// Replay is one call of store.Store.Replay. It decides which deliveries are added or reopened. A store calls
// New, then Run inside a transaction, and returns Result.
type Replay struct {
	Receiver *waybill.Receiver
	Keys     []string          // its current and former names
	Registry *waybill.Registry // plans deliveries for this receiver alone

	asked   string // the name that the caller has used
	filter  store.EventFilter
	options store.ReplayOptions
	limit   int
	due     map[int64]time.Time // the not_before of the events that ScanEvent has read, if they have one
	written int
	changed []store.ReplayedDelivery // for ReplayOptions.Changed, which must not see a try that rolls back
	skipped store.SkippedError
}

// New refuses a receiver that is not declared.
func New(reg *waybill.Registry, receiver string, filter store.EventFilter) (*Replay, error) {
	reg = cmp.Or(filter.Replay.Registry, reg)
	declared, alone, err := Receiver(reg, receiver)
	if err != nil {
		return nil, err
	}
	r := &Replay{
		Receiver: declared,
		Keys:     reg.Keys(declared.Key),
		Registry: alone,
		asked:    receiver,
		due:      map[int64]time.Time{},
		filter:   filter,
		options:  filter.Replay,
		limit:    cmp.Or(filter.Limit, 100),
	}
	if r.limit < 0 {
		r.limit = math.MaxInt
	}
	r.options.NewTargets = r.options.Reopen || (r.options.NewTargets && r.HasTargets())
	return r, nil
}

// HasTargets reports whether the receiver has a function for its targets. The key of a flow is also stored as a target,
// but an event has only one, and its function cannot use the transaction.
func (r *Replay) HasTargets() bool {
	return r.Receiver.Targets != nil && (r.Receiver.Flow == nil || r.Receiver.Flow.Key == nil)
}

// AllReceivers returns the receivers of the rows that count as the receiver's deliveries.
func (r *Replay) AllReceivers() []string {
	return append(stored.PlaceholderReceivers(r.Keys), r.Keys...)
}

// Run writes the deliveries. After a rollback, the store can call it again.
func (r *Replay) Run(ctx context.Context, tables Tables) error {
	r.written, r.changed, r.skipped = 0, nil, store.SkippedError{}
	query := Query{EventFilter: r.filter, Missed: !r.options.NewTargets}
	if r.Receiver.Event != "*" {
		query.Names = append([]string{r.Receiver.Event}, r.Receiver.Events...)
	}
	for r.written < r.limit {
		query.Limit = min(eventsAtOnce, r.limit-r.written)
		events, err := tables.Lock(ctx, query)
		if err != nil || len(events) == 0 {
			return err
		}
		if err := r.replay(ctx, tables, events); err != nil {
			return err
		}
		query.After = events[len(events)-1].ID
	}
	return nil
}

// Result returns the results of store.Store.Replay. err is that of the transaction.
func (r *Replay) Result(err error) (int, error) {
	if err != nil {
		return 0, fmt.Errorf("replay for receiver %s: %w", r.asked, err)
	}
	for _, delivery := range r.changed {
		r.options.Changed(delivery)
	}
	return r.written, r.skipped.OrNil()
}

// replay ends with the event that reaches the limit.
func (r *Replay) replay(ctx context.Context, tables Tables, events []*waybill.Event) error {
	var rows []Row
	for _, event := range events {
		deliveries, err := r.plan(ctx, tables, event)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			r.skipped.Add(event.ID, err)
			continue
		}
		for _, planned := range deliveries {
			rows = append(rows, Row{PlannedDelivery: planned, Event: event.ID})
		}
		if len(rows) >= min(RowsAtOnce, r.limit-r.written) {
			if err := r.write(ctx, tables, rows); err != nil || r.written >= r.limit {
				return err
			}
			rows = nil
		}
	}
	return r.write(ctx, tables, rows)
}

// plan returns a placeholder if another program has to compute the key or the targets. That can't carry any options, and
// with Flow.Latest it would replace newer events. In those cases the missing function fails, so the event is skipped.
func (r *Replay) plan(ctx context.Context, tables Tables, event *waybill.Event) ([]waybill.PlannedDelivery, error) {
	isLatest := r.Receiver.Flow != nil && r.Receiver.Flow.Latest
	if lacksCode(r.Receiver) && r.Receiver.Targets != nil && !isLatest && !r.options.NewTargets && !r.options.Early {
		name := stored.PlaceholderReceiver(r.Receiver.Key)
		return []waybill.PlannedDelivery{{Receiver: name, MaxAttempts: stored.PlaceholderAttempts, DueAt: r.due[event.ID]}}, nil
	}
	plan, err := tables.Plan(ctx, event)
	if err != nil {
		return nil, err
	}
	for i, planned := range plan.Deliveries {
		plan.Deliveries[i].DueAt = r.DueAt(event, planned)
	}
	return plan.Deliveries, nil
}

// ScanEvent reads the columns of scan.Event, and then the event's not_before.
func (r *Replay) ScanEvent(row scan.Row, event **waybill.Event) error {
	var due time.Time
	err := scan.EventWith(row, event, scan.Time(&due))
	if !due.IsZero() {
		r.due[(*event).ID] = due
	}
	return err
}

// DueAt returns the time that Fire would have chosen. Zero is now.
func (r *Replay) DueAt(event *waybill.Event, planned waybill.PlannedDelivery) time.Time {
	switch {
	case r.options.Early:
		return time.Time{}
	case r.due[event.ID].After(planned.DueAt):
		return r.due[event.ID]
	case planned.DueAt.IsZero() && r.Receiver.Delay > 0:
		return event.RecordedAt.Add(r.Receiver.Delay)
	}
	return planned.DueAt
}

// write writes those of the planned rows that are missing, or that the options reopen.
func (r *Replay) write(ctx context.Context, tables Tables, planned []Row) error {
	if len(planned) == 0 {
		return nil
	}
	found, err := tables.Existing(ctx, eventsOfRows(planned))
	if err != nil {
		return err
	}
	existing := map[DeliveryKey]ExistingDelivery{}
	hasDelivery := map[int64]bool{}       // by event
	leftToPlaceholder := map[int64]bool{} // by event
	for _, delivery := range found {
		if _, twice := existing[delivery.DeliveryKey]; !twice || !delivery.isPlaceholder {
			existing[delivery.DeliveryKey] = delivery
		}
		if delivery.StandsForAll() && (delivery.SettledAt.IsZero() || !r.options.Reopen) {
			leftToPlaceholder[delivery.Event] = true
		}
		hasDelivery[delivery.Event] = true
	}
	describe := func(key DeliveryKey) store.ReplayedDelivery {
		return store.ReplayedDelivery{Event: key.Event, Target: key.Target, SettledAt: existing[key].SettledAt}
	}
	var rows []Row
	for _, row := range planned {
		key := DeliveryKey{Event: row.Event, Target: row.Target}
		old, exists := existing[key]
		switch {
		case hasDelivery[row.Event] && !r.options.NewTargets: // from another replay, while this one waited for the lock
		case leftToPlaceholder[row.Event]:
		case exists && (!r.options.Reopen || old.SettledAt.IsZero()):
		case r.options.Choose != nil && !r.options.Choose(describe(key)):
		case r.options.DryRun && len(row.UniqueKeys) == 0: // only a write shows whether a key is free
			r.count(describe(key))
		default:
			row.Reopens = old.ID
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	written, err := tables.Write(ctx, rows)
	for _, key := range written {
		r.count(describe(key))
	}
	return err
}

// EventsOf returns the events of deliveries, each once.
func EventsOf(keys []DeliveryKey) (events []int64) {
	for _, key := range keys {
		events = append(events, key.Event)
	}
	slices.Sort(events)
	return slices.Compact(events)
}

// eventsOfRows uses that the rows of an event are adjacent.
func eventsOfRows(rows []Row) (events []int64) {
	for i, row := range rows {
		if i == 0 || row.Event != rows[i-1].Event {
			events = append(events, row.Event)
		}
	}
	return events
}

func (r *Replay) count(delivery store.ReplayedDelivery) {
	r.written++
	if r.options.Changed != nil {
		r.changed = append(r.changed, delivery)
	}
}
