package memstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/tracing"
	"github.com/waybill-go/waybill/store"
)

func (s *Store) Fire(ctx context.Context, tx waybill.Tx, event any) (int64, error) {
	if tx == nil {
		return 0, fmt.Errorf("fire %T: %w", event, store.ErrNoTx)
	}
	in, ok := tx.(*Tx)
	if !ok {
		return 0, fmt.Errorf("fire %T: %T is not a transaction of this store", event, tx)
	}
	return store.FirstID(in.FireAll(ctx, event))
}

func (s *Store) FireAll(ctx context.Context, events ...any) (ids []int64, err error) {
	ctx, span := tracing.Fire(ctx, len(events))
	defer func() { span.End(err) }()
	plans, keys, all := make([]*waybill.Plan, len(events)), make([][]store.Key, len(events)), store.Keys{}
	for i, event := range events {
		plan, err := span.Plan(ctx, s.info.Registry, event)
		if err != nil {
			return nil, err
		}
		if keys[i], err = all.Add(plan); err != nil {
			return nil, err
		}
		plans[i] = plan
	}
	return do(ctx, s, "FireAll", events, func(t *statement) ([]int64, error) {
		var ids []int64
		for i, plan := range plans {
			for _, key := range keys[i] {
				holder, err := t.reserve(key)
				if err != nil {
					return nil, err
				}
				if holder != 0 {
					return []int64{holder}, fmt.Errorf("fire %s: %w", plan.Event.Name, key.InUse())
				}
			}
			ids = append(ids, t.fire(plan))
		}
		return ids, nil
	})
}

// reserve locks a key. It returns the event that has the key, or 0.
func (t *statement) reserve(key store.Key) (holder int64, err error) {
	if err := t.wait(key); err != nil {
		return 0, err
	}
	if key.Place == 0 {
		holder, _ = t.dedupe.get(key.Text)
		return holder, nil
	}
	for id, row := range t.deliveries.all() {
		if row.UniqueKeys[key.Place-1] != key.Text {
			continue
		}
		if t.locked(id) { // its transaction may settle it
			return 0, lockedError{t.db.locks[id]}
		}
		return row.EventID, nil
	}
	return 0, nil
}

// reserveAll reports whether the unique keys of a delivery are free.
func (t *statement) reserveAll(keys []string) (free bool, err error) {
	for i, text := range keys {
		if text == "" {
			continue
		}
		if holder, err := t.reserve(store.Key{Place: i + 1, Text: text}); holder != 0 || err != nil {
			return false, err
		}
	}
	return true, nil
}

func (t *statement) fire(plan *waybill.Plan) int64 {
	fired := *plan.Event
	fired.ID, fired.UID, fired.RecordedAt = t.nextID(), newUID(), t.now
	if fired.OccurredAt.IsZero() {
		fired.OccurredAt = t.now
	}
	if fired.CorrelationID == "" {
		fired.CorrelationID = strconv.FormatInt(fired.ID, 10)
	}
	t.events.put(fired.ID, event{&fired, plan.Suppressed != "", plan.DedupeKey, plan.Keep})
	if plan.DedupeKey != "" {
		t.dedupe.put(plan.DedupeKey, fired.ID)
	}
	for _, planned := range plan.Deliveries {
		dueAt := planned.DueAt
		if dueAt.IsZero() {
			dueAt = t.now.Add(planned.Delay)
		}
		t.deliver(fired.ID, planned, latest(dueAt, t.now))
	}
	return fired.ID
}

func newUID() string {
	var id [16]byte
	rand.Read(id[:])
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// deliver writes a new delivery.
func (t *statement) deliver(event int64, planned waybill.PlannedDelivery, dueAt time.Time) {
	row := Row{
		ID: t.nextID(), EventID: event, Receiver: planned.Receiver, Target: planned.Target,
		Status: pending, MaxAttempts: planned.MaxAttempts, AvailableAt: dueAt, DueAt: dueAt,
	}
	copy(row.UniqueKeys[:], planned.UniqueKeys)
	t.deliveries.put(row.ID, row)
	t.notifyAbout(row)
}

func (t *statement) nextID() int64 {
	t.db.lastID++
	return t.db.lastID
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// listener is a call of Listen.
type listener struct {
	lane   string
	signal chan struct{} // has room for one notification
	broken chan error
}

func (s *Store) Listen(ctx context.Context, lane string, notify func()) error {
	if err := s.call(ctx, &s.before, "Listen", lane); err != nil {
		return err
	}
	if s.pollOnly || s.tx != nil {
		return store.ErrNoNotifications
	}
	l := &listener{lane: lane, signal: make(chan struct{}, 1), broken: make(chan error, 1)}
	s.db.mu.Lock()
	s.db.listeners[l] = true
	s.db.mu.Unlock()
	defer func() {
		s.db.mu.Lock()
		delete(s.db.listeners, l)
		s.db.mu.Unlock()
	}()
	notify()
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-l.broken:
			return err
		case <-l.signal:
			notify()
		}
	}
}

// StopListening makes every call of Listen return the error, as if its connection had
// broken.
func (s *Store) StopListening(err error) {
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	for l := range s.db.listeners {
		select {
		case l.broken <- err:
		default:
		}
	}
}

// notifyAbout notifies the lane of a row that is due, once the statement has committed.
func (t *statement) notifyAbout(row Row) {
	receiver := t.info.Registry.Receiver(row.Receiver)
	if receiver != nil && !row.AvailableAt.After(t.now) {
		t.due.put(receiver.Lane, true)
	}
}

func (db *database) notify(lane string) {
	for l := range db.listeners {
		if l.lane != lane {
			continue
		}
		select {
		case l.signal <- struct{}{}:
		default: // it has not seen the last one yet
		}
	}
}
