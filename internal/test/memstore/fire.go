package memstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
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
	return port.FirstID(in.FireAll(ctx, event))
}

func (s *Store) FireAll(ctx context.Context, events ...any) ([]int64, error) {
	var plans []*waybill.Plan
	for _, event := range events {
		plan, err := s.info.Registry.Plan(ctx, event)
		if err != nil {
			return nil, err
		}
		plans = append(plans, plan)
	}
	return do(ctx, s, "FireAll", events, func(t *statement) (ids []int64, err error) {
		for _, plan := range plans {
			ids = append(ids, t.fire(plan))
		}
		return ids, nil
	})
}

func (t *statement) fire(plan *waybill.Plan) int64 {
	fired := *plan.Event
	fired.ID, fired.UID, fired.RecordedAt = t.nextID(), newUID(), t.now
	if fired.OccurredAt.IsZero() {
		fired.OccurredAt = t.now
	}
	if fired.CorrelationID == "" {
		fired.CorrelationID = fired.UID
	}
	t.events.put(fired.ID, fired)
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
