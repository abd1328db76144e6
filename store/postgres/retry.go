package postgres

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/replay"
	"github.com/waybill-go/waybill/store/internal/scan"
	"github.com/waybill-go/waybill/store/internal/turns"
)

func (o *operations) Retry(ctx context.Context, filter store.Filter) (int, error) {
	filter.Status = cmp.Or(filter.Status, waybill.Failed)
	where := o.settledConditions(filter)
	text := fmt.Sprintf(lockSettledSQL+retrySettledSQL, where.text(), "payload IS NOT NULL", limitSQL(filter.Limit), filter.Early)
	if !filter.Status.Settled() {
		return o.retryPending(ctx, filter)
	}
	var retried []replay.Key
	err := o.searching().send(ctx, append(o.notifyLane(o.laneOf(filter.Receiver)), query(&retried, scanReplayKey, text, where.args...))...)
	if err != nil {
		return 0, fmt.Errorf("retry %s deliveries: %w", filter.Status, err)
	}
	return len(retried), nil
}

func (o *operations) retryPending(ctx context.Context, filter store.Filter) (int, error) {
	where := o.owedConditions(filter)
	text := fmt.Sprintf(retryPendingSQL, where.text(), filter.Early, limitSQL(filter.Limit))
	ids, err := o.changeWithNotes(ctx, turns.Resume, func(o *operations) (ids []int64, err error) {
		err = o.searching().send(ctx, append(o.notifyLane(o.laneOf(filter.Receiver)), query(&ids, scan.One, text, where.args...))...)
		return ids, err
	})
	if err != nil {
		return 0, fmt.Errorf("retry %s deliveries: %w", filter.Status, err)
	}
	return len(ids), nil
}

// RetryTimes returns when each settled attempt of a delivery was replaced, oldest first. Package ops uses it.
func (o *operations) RetryTimes(ctx context.Context, delivery int64) ([]time.Time, error) {
	const text = `SELECT retried_at FROM waybill.history WHERE delivery_id = $1::bigint AND retried_at IS NOT NULL ORDER BY id`
	return find(ctx, o.searching(), "read the times of retries", scanTime, text, delivery)
}

// lockSettledSQL begins a statement that changes settled deliveries. It locks their events, so
// that no prune deletes one at the same time. %[2]s is a condition on the events. Others count
// for no limit.
const lockSettledSQL = `
WITH chosen AS MATERIALIZED (
    SELECT id, event_id FROM waybill.history
     WHERE %[1]s AND EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id AND %[2]s OFFSET 0)
     ORDER BY delivery_id LIMIT %[3]s
), locked AS MATERIALIZED (
    SELECT id FROM waybill.event
     WHERE id = ANY(ARRAY(SELECT event_id FROM chosen)) AND %[2]s ORDER BY id FOR NO KEY UPDATE
), settled AS MATERIALIZED (
    SELECT * FROM waybill.history
     WHERE id = ANY(ARRAY(SELECT chosen.id FROM chosen JOIN locked ON locked.id = chosen.event_id)) AND retried_at IS NULL
     ORDER BY delivery_id FOR NO KEY UPDATE
)`

// touchEventsSQL updates events that are owed again. A transaction with an older snapshot does not
// see their deliveries, and PostgreSQL refuses its DELETE only if the event has changed.
const touchEventsSQL = `UPDATE waybill.event SET version = version WHERE id = ANY`

// retrySettledSQL keeps a due time that is still ahead, unless %[4]t is true. A delivery
// that was due once is due now, also if the clock was set back.
const retrySettledSQL = `, reopened AS MATERIALIZED (
    SELECT *, CASE WHEN %[4]t OR due_at <= ended_at THEN now() ELSE GREATEST(now(), due_at) END AS due, ` + announceSQL + ` FROM settled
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
               WHERE %s AND status = 'pending' AND available_at > now() AND ` + nextAttemptSQL + ` > now() AND (due_at <= now() OR %t)
               ORDER BY id LIMIT %s))
          AND status <> 'claimed' AND available_at > now()
        ORDER BY id FOR UPDATE))
RETURNING id`

// unlessHeldSQL begins a new available_at. A held row keeps its place among those of its key.
const unlessHeldSQL = `CASE WHEN ` + isHeldSQL + ` THEN available_at ELSE `
