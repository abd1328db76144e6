package postgres

import (
	"cmp"
	"context"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// defaultPruned is how many events a prune looks at, unless the request says otherwise.
const defaultPruned = 1000

func (o *operations) Prune(ctx context.Context, request store.PruneRequest) (pruned store.Pruned, err error) {
	if err := request.Check(); err != nil {
		return store.Pruned{}, err
	}
	request.Limit = cmp.Or(request.Limit, defaultPruned)
	err = o.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		pruned, err = in.(*Store).operations.prune(ctx, request)
		return err
	})
	if err != nil {
		return store.Pruned{}, fmt.Errorf("prune what settled %s ago: %w", request.Keep, err)
	}
	return pruned, nil
}

// prune locks events and then looks at them again. A retry or replay locks them as well, so
// none can make a delivery of an event that is being deleted.
func (o *operations) prune(ctx context.Context, request store.PruneRequest) (pruned store.Pruned, err error) {
	if err := o.checkIsolation(ctx); err != nil {
		return pruned, err
	}
	read := func(r scan.Row, e *store.OldEvent) error { return r.Scan(&e.Keep, &e.ID, &e.Old, &e.Last) }
	old, err := find(ctx, o.searching(), "look for old events", read, oldEventsSQL, request.Keep.Microseconds(), request.After, request.Limit)
	if err != nil {
		return pruned, err
	}
	ids, next := request.Choose(old)
	var locked []int64
	if err := o.send(ctx, append(o.endAbandoned(), query(&locked, scan.One, lockEventsSQL, ids))...); err != nil {
		return pruned, fmt.Errorf("lock %d events: %w", len(ids), err)
	}
	var deleted []store.Pruned
	readPruned := func(r scan.Row, p *store.Pruned) error { return r.Scan(&p.Events, &p.Attempts, &p.Payloads) }
	err = o.send(ctx, query(&deleted, readPruned, pruneSQL, locked, request.Keep.Microseconds()), exec(pruneTalliesSQL))
	if err != nil {
		return pruned, fmt.Errorf("delete up to %d events: %w", len(locked), err)
	}
	deleted[0].Next = next
	return deleted[0], nil
}

// oldEventsSQL finds each own Keep by one step in the index. There are few different ones, and
// the events of each are old in the order of their ids. A time in the future, from a wrong clock,
// ends nothing.
const oldEventsSQL = `
WITH RECURSIVE keep (seconds) AS (
    SELECT min(keep_seconds) FROM waybill.event WHERE keep_seconds IS NOT NULL AND payload IS NOT NULL
     UNION ALL
    SELECT (SELECT min(keep_seconds) FROM waybill.event WHERE keep_seconds > seconds AND payload IS NOT NULL)
      FROM keep WHERE seconds IS NOT NULL
), looked AS (
    (SELECT 0 AS keep, id, recorded_at, now() - $1::bigint * interval '1 microsecond' AS before
       FROM waybill.event WHERE id > $2::bigint ORDER BY id LIMIT $3::integer)
     UNION ALL
    SELECT seconds, e.id, e.recorded_at, now() - seconds * interval '1 second'
      FROM keep CROSS JOIN LATERAL (
           SELECT id, recorded_at FROM waybill.event
            WHERE keep_seconds = seconds AND payload IS NOT NULL AND id > $2::bigint ORDER BY id LIMIT $3::integer) AS e
)
SELECT keep, id,
       recorded_at < before AND NOT EXISTS (SELECT FROM waybill.delivery WHERE event_id = looked.id OFFSET 0),
       recorded_at >= before AND recorded_at <= now()
  FROM looked ORDER BY keep, id`

const lockEventsSQL = `SELECT id FROM waybill.event WHERE id = ANY($1::bigint[]) ORDER BY id FOR UPDATE SKIP LOCKED`

// pruneSQL deletes locked events with their history, or their payloads.
const pruneSQL = `
WITH settled AS MATERIALIZED (
    SELECT id, GREATEST(recorded_at, ended_at) AS at, failed,
           now() - GREATEST($2::bigint * interval '1 microsecond', keep_seconds * interval '1 second') AS before,
           payload IS NOT NULL AND GREATEST(recorded_at, ended_at) < now() - keep_seconds * interval '1 second' AS outlived
      FROM waybill.event AS e
     CROSS JOIN LATERAL (
           SELECT max(ended_at), COALESCE(bool_or(outcome = 'failed' AND retried_at IS NULL), false)
             FROM waybill.history WHERE event_id = e.id) AS h (ended_at, failed)
     WHERE id = ANY($1::bigint[])
       AND NOT EXISTS (SELECT FROM waybill.delivery WHERE event_id = e.id OFFSET 0)
), events AS (
    DELETE FROM waybill.event
     WHERE id = ANY(ARRAY(SELECT id FROM settled WHERE at < before))
    RETURNING id
), attempts AS (
    DELETE FROM waybill.history WHERE event_id = ANY(ARRAY(SELECT id FROM events)) RETURNING id
), payloads AS (
    UPDATE waybill.event SET payload = NULL
     WHERE id = ANY(ARRAY(
           SELECT id FROM settled WHERE outlived AND NOT failed AND at >= before))
    RETURNING id
)
SELECT (SELECT count(*) FROM events), (SELECT count(*) FROM attempts), (SELECT count(*) FROM payloads)`
