package memstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/store"
)

// eventKey is what a transaction locks that creates deliveries of a recorded event.
type eventKey int64

func (s *Store) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	return do(ctx, s, "Retry", filter, func(t *statement) (retried int, err error) {
		for _, delivery := range t.find(filter) {
			if err := t.wait(delivery.ID); err != nil {
				return 0, err
			}
			if t.retry(delivery.ID) {
				retried++
			}
		}
		return retried, nil
	})
}

// retry makes a delivery due now or at its scheduled time, unless a relay or a worker has it.
func (t *statement) retry(id int64) (changed bool) {
	row, owed := t.deliveries.get(id)
	switch {
	case owed && row.Status == claimed && t.guards("Retry leaves claimed rows"):
		return false
	case owed && row.Status == pending && (!row.AvailableAt.After(t.now) || row.DueAt.After(t.now)):
		return false // it waits for no other attempt
	case owed:
		row.Status = pending
	default:
		last := t.reopen(id)
		row = Row{
			ID: id, EventID: last.EventID, Receiver: last.Receiver, Target: last.Target, Status: pending,
			MaxAttempts: last.MaxAttempts, DueAt: t.now, ClaimedBy: last.ClaimedBy, ClaimedAt: last.ClaimedAt,
		}
		if last.DueAt.After(last.endedAt) && last.DueAt.After(t.now) {
			row.DueAt = last.DueAt
		}
		if !t.guards("Retry brings claimed_at back") {
			row.ClaimedAt = time.Time{}
		}
	}
	row.AvailableAt = t.now
	if row.DueAt.After(t.now) {
		row.AvailableAt = row.DueAt
	}
	t.deliveries.put(id, row)
	t.notifyAbout(row)
	return true
}

// reopen marks the attempt that settled a delivery, which then is settled no more. It returns that attempt.
func (t *statement) reopen(id int64) attempt {
	attempts, _ := t.history.get(id)
	attempts = slices.Clone(attempts)
	last := &attempts[len(attempts)-1]
	last.retried = true
	t.history.put(id, attempts)
	return *last
}

func (s *Store) Cancel(ctx context.Context, filter store.Filter) (cancelled, busy int, err error) {
	filter.Limit = -1
	cancelled, err = do(ctx, s, "Cancel", filter, func(t *statement) (int, error) {
		cancelled, busy = 0, 0
		for _, delivery := range t.find(filter) {
			row, owed := t.deliveries.get(delivery.ID)
			switch {
			case owed && row.Status == claimed && t.guards("Cancel leaves claimed rows"):
				busy++
				continue
			case !owed:
				continue
			}
			if err := t.wait(row.ID); err != nil {
				return 0, err
			}
			row.EnqueuedAt, row.TakenAt = time.Time{}, time.Time{} // it ends without a run
			t.settle(row, string(waybill.Cancelled), "")
			cancelled++
		}
		return cancelled, nil
	})
	return cancelled, busy, err
}

func (s *Store) Replay(ctx context.Context, receiver string, filter store.EventFilter) (int, error) {
	_, alone, err := replay.Receiver(s.info.Registry, receiver)
	if err != nil {
		return 0, err
	}
	filter.Limit = -1
	return do(ctx, s, "Replay", filter, func(t *statement) (created int, err error) {
		has := t.eventsOf(receiver)
		for _, event := range t.findEvents(filter) {
			if err := t.wait(eventKey(event.ID)); err != nil {
				return 0, err
			}
			if has[event.ID] {
				continue
			}
			plan, err := alone.Plan(ctx, &event)
			if err != nil {
				return 0, err
			}
			for _, planned := range plan.Deliveries {
				t.deliver(event.ID, planned, t.now)
				created++
			}
		}
		return created, nil
	})
}

// eventsOf returns the events for which the receiver has a delivery, owed or settled.
func (t *statement) eventsOf(receiver string) map[int64]bool {
	events := map[int64]bool{}
	for _, row := range t.deliveries.all() {
		events[row.EventID] = events[row.EventID] || row.Receiver == receiver
	}
	if t.guards("Replay looks into the history") {
		for _, attempts := range t.history.all() {
			events[attempts[0].EventID] = events[attempts[0].EventID] || attempts[0].Receiver == receiver
		}
	}
	return events
}
