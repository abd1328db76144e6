package sqlite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const offeredSQL = `
SELECT id, event_id, receiver, target, attempts + 1, max_attempts, due_at, enqueued_at, deferred_at, claimed_by, claimed_at,
       starts - attempts
  FROM waybill_delivery WHERE id = ?1 AND status = 'claimed'`

// The claim is compared again here, as in every statement that writes after a claim.
const takeSQL = `
UPDATE waybill_delivery
   SET claimed_by = ?5, claimed_at = ?6, taken_at = ?1, starts = starts + 1, lease_expires_at = ?7
 WHERE id = ?2 AND status = 'claimed' AND claimed_by = ?3 AND claimed_at = ?4`

// Take gives a worker new claims on the rows that the messages' claims hold. After an error
// it has taken nothing.
func (d *database) Take(ctx context.Context, worker string, messages []waybill.Message) ([]*waybill.Delivery, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	return write(ctx, d, fmt.Sprintf("take %d deliveries", len(messages)), func(s *step) (taken []*waybill.Delivery, err error) {
		pauses, err := s.pauses()
		if err != nil {
			return nil, err
		}
		for _, message := range messages {
			delivery, ok, err := byID(s, offeredSQL, message.DeliveryID, scan.Taken)
			if err != nil {
				return nil, fmt.Errorf("delivery %d: %w", message.DeliveryID, err)
			}
			if !ok || !delivery.Claim().Equal(message) || delivery.LostRuns > store.MaxLostRuns(ctx) {
				continue
			}
			receiver := d.registry.Receiver(delivery.Receiver)
			if receiver == nil || store.Paused(pauses, receiver) {
				continue
			}
			delivery.Lease = receiver.Lease
			if err := s.take(delivery, worker); err != nil {
				return nil, fmt.Errorf("delivery %d: %w", delivery.ID, err)
			}
			taken = append(taken, delivery)
		}
		return taken, s.attachEvents(taken)
	})
}

// take moves a row that was read under the write lock to the worker.
func (s *step) take(d *waybill.Delivery, worker string) error {
	at := nextClaim(s.now, d.ClaimedAt)
	rows, err := s.change(takeSQL, s.now, d.ID, d.ClaimedBy, micros(d.ClaimedAt), worker, micros(at), s.now+d.Lease.Microseconds())
	if err == nil && rows == 0 {
		err = errors.New("it changed under the write lock")
	}
	d.ClaimedBy, d.ClaimedAt = worker, at
	return err
}

// nextClaim returns a time after the last claim of a row, also if the clock was set back.
// So an old message never matches again.
func nextClaim(now int64, last time.Time) time.Time {
	if !last.IsZero() {
		now = max(now, last.UnixMicro()+1)
	}
	return time.UnixMicro(now).UTC()
}

// maxTakenSize limits the payloads of one answer, in bytes, because they are all in memory.
// A single event has no limit.
const maxTakenSize = 4 << 20

// attachEvents reads the events of deliveries. Deliveries of one event share it.
func (s *step) attachEvents(deliveries []*waybill.Delivery) error {
	events := make(map[int64]*waybill.Event, len(deliveries))
	size := 0
	for _, delivery := range deliveries {
		id := delivery.Event.ID
		if events[id] == nil {
			event, found, err := byID(s, eventSQL, id, scan.Event)
			if err != nil {
				return fmt.Errorf("event %d: %w", id, err)
			}
			if !found { // the worker fails this delivery
				continue
			}
			events[id] = event
			if size += len(event.Payload); size > maxTakenSize && len(events) > 1 {
				return store.ErrTooLarge
			}
		}
		delivery.Event = events[id]
	}
	return nil
}
