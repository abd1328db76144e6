package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func (s *Store) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	return do(ctx, s, "Take", request.Messages, func(t *statement) (taken []*waybill.Delivery, err error) {
		pauses := t.pausesInForce()
		events := map[int64]*waybill.Event{} // deliveries of one event share it
		for _, message := range request.Messages {
			row, held := t.held("Take", message)
			receiver := t.info.Registry.Receiver(row.Receiver)
			isolated := request.Beside && row.Starts-row.Attempts >= store.AloneAfter
			if !held || receiver == nil || isolated || store.Paused(pauses, receiver) || !t.lock(row.ID) {
				continue
			}
			row.TakenAt = t.now
			row.Starts++
			if t.guards("Take makes a claim") {
				t.claim(&row, request.Worker, receiver.Lease)
			} else {
				t.deliveries.put(row.ID, row)
			}
			if events[row.EventID] == nil {
				fired, _ := t.events.get(row.EventID)
				events[row.EventID] = &fired
			}
			taken = append(taken, &waybill.Delivery{
				ID: row.ID, Event: events[row.EventID], Receiver: row.Receiver, Target: row.Target,
				Attempt: row.Attempts + 1, MaxAttempts: row.MaxAttempts,
				DueAt: row.DueAt, EnqueuedAt: row.EnqueuedAt, DeferredAt: row.DeferredAt,
				LostRuns:  row.Starts - 1 - row.Attempts,
				ClaimedBy: row.ClaimedBy, ClaimedAt: row.ClaimedAt, Lease: receiver.Lease,
			})
		}
		return taken, nil
	})
}

// held returns the row of a message, and whether the message's claim holds it.
func (t *statement) held(step string, message waybill.Message) (row Row, held bool) {
	row, exists := t.deliveries.get(message.DeliveryID)
	return row, exists &&
		(row.Status == claimed || !t.guards(step+" compares status")) &&
		(row.ClaimedBy == message.ClaimedBy || !t.guards(step+" compares claimed_by")) &&
		(row.ClaimedAt.Equal(message.ClaimedAt) || !t.guards(step+" compares claimed_at"))
}

// guards reports whether the store has a guard; see Options.Weak.
func (t *statement) guards(name string) bool { return !slices.Contains(t.db.weak, name) }

func (s *Store) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (bool, error) {
	return do(ctx, s, "Extend", claim, func(t *statement) (bool, error) {
		row, held := t.held("Extend", claim)
		if !held {
			return false, nil
		}
		if err := t.wait(row.ID); err != nil {
			return false, err
		}
		row.LeaseExpiresAt = t.now.Add(lease)
		t.deliveries.put(row.ID, row)
		return true, nil
	})
}

func (s *Store) Lookup(ctx context.Context, ids []int64) ([]waybill.Row, error) {
	return do(ctx, s, "Lookup", ids, func(t *statement) (found []waybill.Row, err error) {
		for _, id := range ids {
			row, owed := t.deliveries.get(id)
			status := statusOf(row)
			if !owed {
				last, ok := t.settled(id)
				if !ok {
					continue
				}
				row, status = last.Row, waybill.Status(last.outcome)
			}
			state := waybill.Row{
				Message: messageOf(row), Receiver: row.Receiver, Status: status, EnqueuedAt: row.EnqueuedAt, TakenAt: row.TakenAt,
			}
			if owed && row.TakenAt.IsZero() {
				state.LostRuns = row.Starts - row.Attempts
			}
			found = append(found, state)
		}
		return found, nil
	})
}

// status is the state of an owed delivery.
func statusOf(r Row) waybill.Status {
	switch {
	case r.Status == pending:
		return waybill.Pending
	case r.TakenAt.IsZero():
		return waybill.Queued
	}
	return waybill.Running
}

// settled returns the attempt that settled a delivery, unless it is owed again.
func (t *statement) settled(delivery int64) (last attempt, ok bool) {
	attempts, ok := t.history.get(delivery)
	if !ok {
		return last, false
	}
	last = attempts[len(attempts)-1]
	return last, waybill.Status(last.outcome).Settled() && !last.retried
}
