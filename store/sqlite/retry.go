package sqlite

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/store"
)

const hasPayload = `EXISTS (SELECT * FROM waybill_event AS e WHERE e.id = event_id AND payload IS NOT NULL)`

// A settled delivery returns with its last claim, because claimed_at must never repeat. It
// stays settled if its payload is gone, or if another delivery has its unique key.
const (
	oweAgainSQL = `
INSERT OR IGNORE INTO waybill_delivery (id, event_id, receiver, target, target_digest, max_attempts,
       available_at, due_at, claimed_by, claimed_at, unique_key_1, unique_key_2)
SELECT delivery_id, event_id, receiver, target, target_digest, max_attempts, ?1, ?1,
       claimed_by, claimed_at, unique_key_1, unique_key_2
  FROM waybill_history
 WHERE delivery_id = ?2 AND ` + isSettled + `
   AND ` + hasPayload

	markRetriedSQL = `UPDATE waybill_history SET retried_at = ?1 WHERE delivery_id = ?2 AND ` + isSettled

	// unlessHeldSQL begins a new available_at. A held row keeps its place among those of its key.
	unlessHeldSQL = `CASE WHEN ` + isHeldSQL + ` THEN available_at ELSE `

	skipBackoffSQL = `
UPDATE waybill_delivery SET available_at = ` + unlessHeldSQL + `?1 END, due_at = min(due_at, ?1)
 WHERE id = ?2 AND status = 'pending'`
)

func (d *database) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	return write(ctx, d, "retry deliveries", func(s *step) (retried int, err error) {
		where := d.deliveryConditions(filter)
		if filter.Status == waybill.Pending { // one that was never due keeps its time
			where.AddValue(`available_at > %s`, s.now)
			where.Add(notNewPlaceholderSQL)
			where.AddIf(!filter.Early, `due_at <= %s`, s.now)
		} else { // one without its payload would take the place of another one
			where.Add(hasPayload)
		}
		found, err := s.deliveries(filter, where, oldestFirst)
		if err != nil {
			return 0, err
		}
		receivers := map[string]bool{}
		var pending []int64
		var reopened []replay.DeliveryKey
		for _, delivery := range found {
			changed, err := s.retryDelivery(delivery, filter)
			if err != nil {
				return 0, fmt.Errorf("delivery %d: %w", delivery.ID, err)
			}
			if changed && delivery.Status == waybill.Pending {
				pending = append(pending, delivery.ID)
			}
			if changed && delivery.Status.Settled() {
				reopened = append(reopened, replay.DeliveryKey{Event: delivery.EventID})
			}
			if changed {
				retried++
				receivers[delivery.Receiver] = true
			}
		}
		if err := flowrows.HoldDelayed(s.ctx, d, stepWriter{s}, d.registry, replay.EventsOf(reopened)); err != nil {
			return 0, err
		}
		d.notifyAtCommit(receivers)
		return retried, s.requestTurnsOfChanged(pending, turns.Resume)
	})
}

func (s *step) retryDelivery(delivery store.Delivery, filter store.Filter) (changed bool, err error) {
	switch {
	case !delivery.Status.Settled():
		return s.changeRow(skipBackoffSQL, s.now, delivery.ID)
	case filter.Early, !delivery.DueAt.After(delivery.SettledAt): // even if the clock was set back
		return s.oweAgain(delivery.ID, s.now)
	}
	return s.oweAgain(delivery.ID, max(s.now, delivery.DueAt.UnixMicro()))
}

func (s *step) oweAgain(id, dueAt int64) (changed bool, err error) {
	if changed, err = s.changeRow(oweAgainSQL, dueAt, id); changed {
		_, err = s.execute(markRetriedSQL, s.now, id)
	}
	return changed, err
}

// notNewPlaceholderSQL keeps a retry from new placeholders that are due, because they would lose their order.
const notNewPlaceholderSQL = `(available_at <> ` + ownKeySQL + ` OR available_at = due_at OR target <> '')`
