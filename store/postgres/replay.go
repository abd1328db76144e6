package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Replay(ctx context.Context, receiver string, filter store.EventFilter) (created int, err error) {
	declared, alone, err := store.ForReplay(o.registry, receiver)
	if err != nil {
		return 0, err
	}
	skipped := &store.SkippedError{}
	err = o.Transaction(ctx, "", func(ctx context.Context, tx any, in store.Store) error {
		if tx, ok := tx.(pgx.Tx); ok {
			ctx = waybill.WithTx(ctx, tx)
		}
		created, err = in.(*Store).operations.replay(ctx, declared, alone, filter, skipped)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("replay for receiver %s: %w", receiver, err)
	}
	return created, skipped.OrNil()
}

// replayPage limits the events that are read at once, because their payloads are in memory.
const replayPage = 500

// replay creates deliveries for one event after the other until the limit is reached.
func (o *operations) replay(
	ctx context.Context, receiver *waybill.Receiver, alone *waybill.Registry, filter store.EventFilter, skipped *store.SkippedError,
) (created int, err error) {
	if err := o.checkIsolation(ctx); err != nil {
		return 0, err
	}
	limit := cmp.Or(filter.Limit, defaultLimit)
	if limit < 0 {
		limit = math.MaxInt
	}
	for created < limit {
		filter.Limit = min(replayPage, limit-created)
		events, err := o.lockEvents(ctx, receiver, filter)
		if err != nil || len(events) == 0 {
			return created, err
		}
		rows, last, err := o.planReplay(ctx, receiver, alone, events, limit-created, skipped)
		if err != nil {
			return created, err
		}
		var ids []int64
		statements := append(o.notifyLane(receiver.Lane), query(&ids, scan.One, replaySQL, deliveryArgs(rows)...))
		if err := o.searching().send(ctx, statements...); err != nil {
			return created, fmt.Errorf("create %d deliveries: %w", len(rows), err)
		}
		created += len(ids)
		filter.After = last
	}
	return created, nil
}

// lockEvents returns events for which the receiver has no delivery.
func (o *operations) lockEvents(ctx context.Context, receiver *waybill.Receiver, filter store.EventFilter) (events []*waybill.Event, err error) {
	where := eventConditions(filter)
	if receiver.Event != "*" {
		where.add("name = %s::text", receiver.Event)
	}
	where.add(withoutDeliverySQL, receiver.Key)
	columns := eventColumnsSQL("payload")
	if receiver.Targets == nil { // payloads can be large, and only Targets reads them
		columns = eventColumnsSQL("'null'::json")
	}
	text := fmt.Sprintf(replayedEventsSQL, columns, where.text(), limitSQL(filter.Limit))
	if err := o.searching().send(ctx, append(o.endAbandoned(), query(&events, scan.Event, text, where.args...))...); err != nil {
		return nil, fmt.Errorf("lock the events: %w", err)
	}
	return events, nil
}

// checkIsolation refuses a transaction that does not see what others commit while it waits
// for their locks. A second replay would then create the same deliveries again.
func (o *operations) checkIsolation(ctx context.Context) error {
	level, err := findOne(ctx, o, "read the isolation level", scan.One[string], `SELECT current_setting('transaction_isolation')`)
	if level == "repeatable read" {
		return errors.New("the transaction is REPEATABLE READ: use one that is READ COMMITTED")
	}
	return err
}

// planReplay returns the deliveries of events for one receiver, due now unless a target
// says later. It stops after the event that reaches the limit, and returns its id.
func (o *operations) planReplay(
	ctx context.Context, receiver *waybill.Receiver, alone *waybill.Registry, events []*waybill.Event, limit int, skipped *store.SkippedError,
) (rows []plannedRow, last int64, err error) {
	for _, event := range events {
		last = event.ID
		plan, err := o.planAlone(ctx, receiver, alone, event)
		switch {
		case ctx.Err() != nil:
			return nil, 0, ctx.Err()
		case err != nil:
			skipped.Add(event.ID, err)
			continue
		}
		for _, delivery := range plan.Deliveries {
			rows = append(rows, plannedRow{delivery, event.ID})
		}
		if len(rows) >= limit {
			break
		}
	}
	return rows, last, nil
}

// planAlone plans one event. A Targets function runs in a savepoint, because its failed
// statement would otherwise end the whole transaction.
func (o *operations) planAlone(ctx context.Context, receiver *waybill.Receiver, alone *waybill.Registry, event *waybill.Event) (
	plan *waybill.Plan, err error,
) {
	if receiver.Targets == nil {
		return alone.Plan(ctx, event)
	}
	err = o.savepoint(ctx, func(ctx context.Context, _ any, _ store.Store) error {
		plan, err = alone.Plan(ctx, event)
		return err
	})
	return plan, err
}

// withoutDeliverySQL looks for each event by itself. OFFSET 0 keeps the planner from a join,
// which would read all of the history.
const withoutDeliverySQL = `
       NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.event_id = event.id AND d.receiver = %s::text OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.history AS h WHERE h.event_id = event.id AND h.receiver = %s::text OFFSET 0)`

const replayedEventsSQL = `
SELECT %s
  FROM waybill.event
 WHERE %s AND suppressed IS NULL AND payload IS NOT NULL
 ORDER BY id LIMIT %s FOR NO KEY UPDATE`

// replaySQL looks into both tables again, because the statement before may have waited for
// another replay. It leaves out deliveries with a unique key that is in use.
const replaySQL = `
WITH touched AS (` + touchEventsSQL + `($1::bigint[]))
INSERT INTO waybill.delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at, unique_key_1, unique_key_2)
SELECT event, p.receiver, p.target, digest, p.max_attempts, GREATEST(now(), p.due_at), GREATEST(now(), p.due_at), key_1, key_2
  FROM unnest($1::bigint[], $2::text[], $3::text[], $4::bytea[], $5::integer[], $6::timestamptz[], $7::bigint[], $8::text[], $9::text[])
       WITH ORDINALITY AS p (event, receiver, target, digest, max_attempts, due_at, delay, key_1, key_2, n)
 WHERE NOT EXISTS (SELECT FROM waybill.delivery AS d WHERE d.event_id = event AND d.receiver = p.receiver OFFSET 0)
   AND NOT EXISTS (SELECT FROM waybill.history AS h WHERE h.event_id = event AND h.receiver = p.receiver OFFSET 0)
 ORDER BY n
    ON CONFLICT DO NOTHING
RETURNING id`
