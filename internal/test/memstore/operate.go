package memstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// eventKey is what a transaction locks that creates deliveries of a recorded event.
type eventKey int64

func (s *Store) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	limit := limitOf(filter.Limit)
	filter.Limit = -1
	return do(ctx, s, "Retry", filter, func(t *statement) (retried int, err error) {
		for _, delivery := range slices.Backward(t.find(filter)) {
			if retried == limit {
				break
			}
			if delivery.Status.Settled() { // a prune could delete the event
				err = t.wait(eventKey(delivery.EventID))
			}
			if err == nil {
				err = t.wait(delivery.ID)
			}
			if err != nil {
				return 0, err
			}
			changed, err := t.retry(delivery.ID)
			if err != nil {
				return 0, err
			}
			if changed {
				retried++
			}
		}
		return retried, nil
	})
}

// retry makes a delivery due now, unless a relay or a worker has it, its payload is gone, or
// another delivery has one of its unique keys.
func (t *statement) retry(id int64) (changed bool, err error) {
	row, owed := t.deliveries.get(id)
	switch {
	case owed && row.Status == claimed && t.guards("Retry leaves claimed rows"):
		return false, nil
	case owed && row.Status == pending && (!row.AvailableAt.After(t.now) || row.DueAt.After(t.now)):
		return false, nil // it waits for no other attempt
	case owed:
		row.Status = pending
	default:
		last, _ := t.settled(id)
		if event, _ := t.events.get(last.EventID); event.Payload == nil {
			return false, nil
		}
		if free, err := t.reserveAll(last.UniqueKeys[:]); !free {
			return false, err
		}
		t.reopen(id)
		row = Row{
			ID: id, EventID: last.EventID, Receiver: last.Receiver, Target: last.Target, Status: pending,
			MaxAttempts: last.MaxAttempts, DueAt: t.now, ClaimedBy: last.ClaimedBy, ClaimedAt: last.ClaimedAt,
			UniqueKeys: last.UniqueKeys,
		}
		if !t.guards("Retry brings claimed_at back") {
			row.ClaimedAt = time.Time{}
		}
	}
	row.AvailableAt = t.now
	t.deliveries.put(id, row)
	t.notifyAbout(row)
	return true, nil
}

// reopen marks the attempt that settled a delivery, which then is settled no more. It returns
// the delivery's row as it was.
func (t *statement) reopen(id int64) Row {
	attempts, _ := t.history.get(id)
	attempts = slices.Clone(attempts)
	last := &attempts[len(attempts)-1]
	last.retried = true
	t.history.put(id, attempts)
	return last.Row
}

func (s *Store) Cancel(ctx context.Context, filter store.Filter) (cancelled, busy int, err error) {
	limit := limitOf(filter.Limit)
	filter.Limit = -1
	cancelled, err = do(ctx, s, "Cancel", filter, func(t *statement) (int, error) {
		cancelled, busy = 0, 0
		for _, delivery := range t.find(filter) {
			row, owed := t.deliveries.get(delivery.ID)
			switch {
			case owed && row.Status == claimed && t.guards("Cancel leaves claimed rows"):
				busy++
				continue
			case cancelled == limit || !owed && filter.Status != waybill.Failed:
				continue
			case !owed: // a prune could delete the event
				if err := t.wait(eventKey(delivery.EventID)); err != nil {
					return 0, err
				}
				row = t.reopen(delivery.ID)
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
	_, alone, err := store.ForReplay(s.info.Registry, receiver)
	if err != nil {
		return 0, err
	}
	limit := limitOf(filter.Limit)
	filter.Limit = -1
	var skipped *store.SkippedError
	created, err := do(ctx, s, "Replay", filter, func(t *statement) (created int, err error) {
		skipped = &store.SkippedError{}
		has := t.eventsOf(receiver)
		for _, event := range t.findEvents(filter) {
			if limit >= 0 && created >= limit {
				break
			}
			if err := t.wait(eventKey(event.ID)); err != nil {
				return 0, err
			}
			if event.suppressed || event.Payload == nil || has[event.ID] {
				continue
			}
			plan, err := alone.Plan(ctx, event.Event)
			if err != nil {
				skipped.Add(event.ID, err)
				continue
			}
			for _, planned := range plan.Deliveries {
				free, err := t.reserveAll(planned.UniqueKeys)
				if err != nil {
					return 0, err
				}
				if free {
					t.deliver(event.ID, planned, latest(planned.DueAt, t.now))
					created++
				}
			}
		}
		return created, nil
	})
	if err != nil {
		return 0, err
	}
	return created, skipped.OrNil()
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

type pauseKey struct{ lane, receiver string }

func (s *Store) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	if err := request.Check(); err != nil {
		return store.Pause{}, err
	}
	return do(ctx, s, "Pause", request, func(t *statement) (store.Pause, error) {
		key := pauseKey{request.Lane, request.Receiver}
		if err := t.wait(key); err != nil {
			return store.Pause{}, err
		}
		pause := store.Pause{
			Lane: request.Lane, Receiver: request.Receiver, Since: t.now, Cause: request.Cause,
			By: store.CleanText(request.By), Reason: store.CleanText(request.Reason),
		}
		if request.For > 0 {
			pause.Until = t.now.Add(max(request.For, time.Microsecond))
		}
		if before, ok := t.pauses.get(key); ok && inForce(before, t.now) {
			pause.Since = before.Since
			endsLater := before.Until.IsZero() || !pause.Until.IsZero() && !before.Until.Before(pause.Until)
			if endsLater && !request.Replace {
				pause = before
			}
		}
		t.pauses.put(key, pause)
		return withLeft(pause, t.now), nil
	})
}

func (s *Store) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return do(ctx, s, "Resume", pauseKey{lane, receiver}, func(t *statement) (bool, error) {
		key := pauseKey{lane, receiver}
		if err := t.wait(key); err != nil {
			return false, err
		}
		pause, ok := t.pauses.get(key)
		t.pauses.delete(key)
		if ok && inForce(pause, t.now) {
			t.due.put(lane, true) // its rows have waited
			return true, nil
		}
		return false, nil
	})
}

func (s *Store) Pauses(ctx context.Context) ([]store.Pause, error) {
	return do(ctx, s, "Pauses", nil, func(t *statement) ([]store.Pause, error) { return t.pausesInForce(), nil })
}

func (t *statement) pausesInForce() (pauses []store.Pause) {
	for _, pause := range t.pauses.all() {
		if inForce(pause, t.now) {
			pauses = append(pauses, withLeft(pause, t.now))
		}
	}
	slices.SortFunc(pauses, func(a, b store.Pause) int {
		return cmp.Or(cmp.Compare(a.Lane, b.Lane), cmp.Compare(a.Receiver, b.Receiver))
	})
	return pauses
}

func inForce(pause store.Pause, now time.Time) bool {
	return pause.Until.IsZero() || pause.Until.After(now)
}

func withLeft(pause store.Pause, now time.Time) store.Pause {
	if !pause.Until.IsZero() {
		pause.Left = pause.Until.Sub(now)
	}
	return pause
}
