// Package replay decides which deliveries a replay adds or reopens. The stores read and write the rows.
package replay

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const (
	defaultLimit = 100
	eventsAtOnce = 500 // their payloads are in memory
	rowsAtOnce   = 5000
)

// Tables are the rows of one receiver, inside a transaction.
type Tables interface {
	// Lock locks and returns events that can run. With missed, it omits those that have a delivery.
	Lock(ctx context.Context, filter store.EventFilter, missed bool) ([]*waybill.Event, error)
	Plan(ctx context.Context, event *waybill.Event) (*waybill.Plan, error)
	// Existing reads both tables with one statement, because a delivery can move between two.
	Existing(ctx context.Context, events []int64) ([]Existing, error)
	// Write returns the rows that it wrote. It omits those with a unique key that is in use.
	Write(ctx context.Context, rows []Row) ([]Key, error)
}

// Key identifies a delivery of the receiver.
type Key struct {
	Event  int64
	Target string
}

// Existing is a delivery that the receiver has.
type Existing struct {
	Key
	ID        int64
	SettledAt time.Time // zero while it is owed
}

// ScanExisting reads the fields in their order.
func ScanExisting(r scan.Row, e *Existing) error {
	return r.Scan(&e.Event, &e.Target, &e.ID, scan.Time(&e.SettledAt))
}

// Row is a delivery to write. It is due at the later of DueAt and now.
type Row struct {
	waybill.PlannedDelivery
	Event   int64
	Reopens int64 // the id of a settled delivery, or 0 for a new one
}

// Run is store.Store.Replay. It adds the events that cannot be planned to skipped.
func Run(ctx context.Context, tables Tables, receiver *waybill.Receiver, filter store.EventFilter, skipped *store.SkippedError) (int, error) {
	r := &run{ReplayOptions: filter.Replay, tables: tables, delay: receiver.Delay, skipped: skipped}
	r.NewTargets = r.Reopen || r.NewTargets && receiver.Targets != nil && (receiver.Flow == nil || receiver.Flow.Key == nil)
	if r.limit = cmp.Or(filter.Limit, defaultLimit); r.limit < 0 {
		r.limit = math.MaxInt
	}
	for r.written < r.limit {
		filter.Limit = min(eventsAtOnce, r.limit-r.written)
		events, err := tables.Lock(ctx, filter, !r.NewTargets)
		if err != nil || len(events) == 0 {
			return r.written, err
		}
		if err := r.replay(ctx, events); err != nil {
			return 0, err
		}
		filter.After = events[len(events)-1].ID
	}
	return r.written, nil
}

type run struct {
	store.ReplayOptions
	tables         Tables
	delay          time.Duration
	skipped        *store.SkippedError
	limit, written int
}

// replay ends with the event that reaches the limit.
func (r *run) replay(ctx context.Context, events []*waybill.Event) error {
	var rows []Row
	for _, event := range events {
		plan, err := r.tables.Plan(ctx, event)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			r.skipped.Add(event.ID, err)
			continue
		}
		for _, planned := range plan.Deliveries {
			planned.DueAt = r.dueAt(event, planned)
			rows = append(rows, Row{PlannedDelivery: planned, Event: event.ID})
		}
		if len(rows) >= min(rowsAtOnce, r.limit-r.written) {
			if err := r.write(ctx, rows); err != nil || r.written >= r.limit {
				return err
			}
			rows = nil
		}
	}
	return r.write(ctx, rows)
}

// dueAt returns the time that Fire would have chosen. Zero is now.
func (r *run) dueAt(event *waybill.Event, planned waybill.PlannedDelivery) time.Time {
	switch {
	case r.Early:
		return time.Time{}
	case planned.DueAt.IsZero() && r.delay > 0:
		return event.RecordedAt.Add(r.delay)
	}
	return planned.DueAt
}

func (r *run) write(ctx context.Context, planned []Row) error {
	if len(planned) == 0 {
		return nil
	}
	existing, reached, err := r.existing(ctx, planned)
	if err != nil {
		return err
	}
	describe := func(key Key) store.ReplayedDelivery {
		return store.ReplayedDelivery{Event: key.Event, Target: key.Target, SettledAt: existing[key].SettledAt}
	}
	var rows []Row
	for _, row := range planned {
		key := Key{row.Event, row.Target}
		old, exists := existing[key]
		switch {
		case reached[row.Event] && !r.NewTargets: // by another replay, while this one waited for the lock
		case exists && (!r.Reopen || old.SettledAt.IsZero()):
		case r.Choose != nil && !r.Choose(describe(key)):
		case r.DryRun && len(row.UniqueKeys) == 0: // only a write shows whether a key is free
			r.count(describe(key))
		default:
			row.Reopens = old.ID
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	written, err := r.tables.Write(ctx, rows)
	for _, key := range written {
		r.count(describe(key))
	}
	return err
}

// existing returns the deliveries of the rows' events, and the events that have one.
func (r *run) existing(ctx context.Context, rows []Row) (deliveries map[Key]Existing, reached map[int64]bool, err error) {
	var events []int64
	for i, row := range rows {
		if i == 0 || row.Event != rows[i-1].Event {
			events = append(events, row.Event)
		}
	}
	found, err := r.tables.Existing(ctx, events)
	deliveries, reached = map[Key]Existing{}, map[int64]bool{}
	for _, delivery := range found {
		deliveries[delivery.Key], reached[delivery.Event] = delivery, true
	}
	return deliveries, reached, err
}

func (r *run) count(delivery store.ReplayedDelivery) {
	if r.written++; r.Changed != nil {
		r.Changed(delivery)
	}
}
