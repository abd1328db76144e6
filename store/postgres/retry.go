package postgres

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/replay"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

func (o *operations) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	retry := o.retryPending
	if filter.Status.Settled() {
		retry = o.retrySettled
	}
	retried, err := yielding(ctx, o, func(ctx context.Context) (int, error) { return retry(ctx, filter) })
	if err != nil {
		return 0, fmt.Errorf("retry %s deliveries: %w", filter.Status, err)
	}
	return retried, nil
}

func (o *operations) retrySettled(ctx context.Context, filter store.Filter) (int, error) {
	where := o.settledConditions(filter)
	text := lockSettledSQL(where.SQL(), "payload IS NOT NULL", filter.Limit) + fmt.Sprintf(retrySettledSQL, filter.Early)
	var retried []replay.DeliveryKey
	retry := query(&retried, replay.ScanDeliveryKey, text, where.Args...)
	err := o.inTransaction(ctx, func(ctx context.Context, in *operations) error {
		statements := append(in.endAbandoned(), retry)
		if err := in.searching().WriteAndNotify(ctx, o.laneOf(filter.Receiver), statements...); err != nil {
			return err
		}
		return flowrows.HoldDelayed(ctx, in, in, o.registry, replay.EventsOf(retried))
	})
	return len(retried), err
}

func (o *operations) retryPending(ctx context.Context, filter store.Filter) (int, error) {
	where := o.owedConditions(filter)
	text := fmt.Sprintf(retryPendingSQL, where.SQL(), filter.Early, limitSQL(filter.Limit))
	ids, err := o.changeAndRequestTurns(ctx, turns.Resume, func(o *operations) (ids []int64, err error) {
		err = o.searching().WriteAndNotify(ctx, o.laneOf(filter.Receiver), query(&ids, scan.One, text, where.Args...))
		return ids, err
	})
	return len(ids), err
}

// lockSettledSQL begins a statement that changes settled deliveries, and calls their rows "settled". It locks
// their events first, so that no prune deletes one at the same time. The two conditions select rows of the
// history and events. Only rows that meet both count against the limit.
func lockSettledSQL(attempts, events string, limit int) string {
	return `
WITH chosen AS MATERIALIZED (
    SELECT id, event_id FROM waybill.history
     WHERE ` + attempts + ` AND EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND ` + events + ` OFFSET 0)
     ORDER BY delivery_id LIMIT ` + limitSQL(limit) + `
), locked AS MATERIALIZED (
    SELECT id FROM waybill.event
     WHERE id = ANY(ARRAY(SELECT event_id FROM chosen)) AND ` + events + ` ORDER BY id FOR NO KEY UPDATE
), settled AS MATERIALIZED (
    SELECT * FROM waybill.history
     WHERE id = ANY(ARRAY(SELECT chosen.id FROM chosen JOIN locked ON locked.id = chosen.event_id))
       AND retried_at IS NULL
     ORDER BY delivery_id FOR NO KEY UPDATE
)`
}

// touchEventsSQL updates events that are owed again. A transaction with an older snapshot does not
// see their deliveries, and PostgreSQL refuses its DELETE only if the event has changed.
const touchEventsSQL = `UPDATE waybill.event SET version = version WHERE id = ANY`

// retrySettledSQL keeps a due time that is still ahead, unless %t is true. A delivery
// that was due once is due now, even if the clock was set back.
const retrySettledSQL = `, reopened AS MATERIALIZED (
    SELECT *, CASE WHEN %t OR due_at <= ended_at THEN now() ELSE GREATEST(now(), due_at) END AS due,` + announceSQL + `
      FROM settled
)` + oweAgainSQL

// oweAgainSQL moves rows back from the history. The row brings claimed_at back, so that no
// old message matches it. A delivery stays settled if one of its unique keys is in use.
const oweAgainSQL = `, owed AS (
    INSERT INTO waybill.delivery (id, event_id, receiver, target, target_digest, max_attempts, available_at, due_at,
           claimed_by, claimed_at, unique_key_1, unique_key_2)
    SELECT delivery_id, event_id, receiver, target, target_digest, max_attempts, due, due,
           claimed_by, claimed_at, unique_key_1, unique_key_2
      FROM reopened
        ON CONFLICT DO NOTHING
    RETURNING id, event_id
), touched AS (` + touchEventsSQL + `(ARRAY(SELECT event_id FROM owed)))
UPDATE waybill.history SET retried_at = now()
 WHERE delivery_id = ANY(ARRAY(SELECT id FROM owed)) AND ` + settledSQL + `
RETURNING event_id, target`

// retryPendingSQL ends backoffs. Deliveries that were never due keep their time, unless %t is true.
const retryPendingSQL = `
UPDATE waybill.delivery SET available_at = ` + unlessHeldSQL + `now() END, due_at = LEAST(due_at, now())
 WHERE id = ANY(ARRAY(
       SELECT id FROM waybill.delivery
        WHERE id = ANY(ARRAY(
              SELECT id FROM waybill.delivery
               WHERE %s AND status = 'pending' AND available_at > now() AND ` + nextAttemptSQL + ` > now()
                 AND (due_at <= now() OR %t) AND ` + notNewPlaceholderSQL + `
               ORDER BY id LIMIT %s))
          AND status <> 'claimed' AND available_at > now()
        ORDER BY id FOR UPDATE))
RETURNING id`

// unlessHeldSQL begins a new available_at. A held row keeps its place among those of its key.
const unlessHeldSQL = `CASE WHEN ` + isHeldSQL + ` THEN available_at ELSE `

// notNewPlaceholderSQL keeps a retry from new placeholders that are due, because they would lose their order.
const notNewPlaceholderSQL = `(available_at <> ` + ownKeySQL + ` OR available_at = due_at OR target <> '')`
