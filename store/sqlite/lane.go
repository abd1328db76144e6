package sqlite

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/internal/port/hint"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/lanes"
)

// It reads claimed rows only, of all lanes. Times in the future come from before the clock was set back.
const laneSQL = `
SELECT receiver, max(enqueued_at) FILTER (WHERE taken_at IS NOT NULL AND enqueued_at <= ?1),
       max(taken_at) FILTER (WHERE taken_at <= ?1), count(*) FILTER (WHERE taken_at IS NULL),
       min(enqueued_at) FILTER (WHERE taken_at IS NULL),
       COALESCE(max(taken_at IS NULL AND lease_expires_at <= ?1), 0), COALESCE(max(lease_expires_at <= ?1), 0), count(*)
  FROM waybill_delivery INDEXED BY waybill_delivery_claimed
 WHERE status = 'claimed'
 GROUP BY receiver`

const nextDueSQL = `
SELECT value, (SELECT min(available_at) FROM waybill_delivery INDEXED BY waybill_delivery_due
                WHERE status = 'pending' AND receiver = value) AS first, ?1
  FROM json_each(?2) WHERE first IS NOT NULL`

// Lanes is Lane for several lanes at once. Relays call it.
func (s *Store) Lanes(ctx context.Context, names []string) (map[string]store.Lane, error) {
	return s.db.lanes(ctx, fmt.Sprintf("read %d lanes", len(names)), names)
}

func (d *database) Lane(ctx context.Context, lane string) (store.Lane, error) {
	found, err := d.lanes(ctx, "read lane "+lane, []string{lane})
	return found[lane], err
}

func (d *database) lanes(ctx context.Context, what string, names []string) (map[string]store.Lane, error) {
	now, receivers := d.now(), lanes.Receivers(d.registry, names)
	next, err := find(ctx, d, what, lanes.ScanNext, nextDueSQL, now, jsonArray(receivers))
	if err != nil {
		return nil, err
	}
	peek, err := claimer{d, ctx}.Peek(receivers)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	next = append(next, d.turns.Learn(receivers, peek)...)
	var claimed []lanes.Claimed
	if !hint.From(ctx).Brief {
		if claimed, err = find(ctx, d, what, lanes.ScanClaimed, laneSQL, now); err != nil {
			return nil, err
		}
	}
	pauses, err := d.Pauses(ctx)
	if err != nil {
		return nil, err
	}
	return lanes.Combine(d.registry, names, pauses, claimed, next), nil
}
