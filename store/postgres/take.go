package postgres

import (
	"context"
	"fmt"
	"math"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Take(ctx context.Context, worker string, messages []waybill.Message) ([]*waybill.Delivery, error) {
	declared := o.registry.Receivers("")
	if len(messages) == 0 || len(declared) == 0 {
		return nil, nil
	}
	var (
		deliveries []*waybill.Delivery
		events     []*waybill.Event
	)
	size := maxTakenSize
	if len(messages) == 1 {
		size = math.MaxInt64
	}
	args := append(claimArgs(messages), worker,
		column(declared, func(r *waybill.Receiver) string { return r.Key }),
		column(declared, func(r *waybill.Receiver) int64 { return r.Lease.Microseconds() }),
		column(declared, func(r *waybill.Receiver) string { return r.Lane }),
		store.MaxLostRuns(ctx), size)
	ids := args[0]
	take := func(eventsRead bool) statement {
		return query(&deliveries, scan.Taken, takeSQL, append(args, eventsRead)...)
	}
	err := o.send(ctx, take(false), query(&events, scan.Event, takenEventsSQL, ids, worker))
	if err == nil && len(deliveries) == 0 {
		if events, err = o.eventsFirst(ctx, messages, size); err == nil && events != nil {
			err = o.send(ctx, take(true))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("take %d deliveries: %w", len(messages), err)
	}
	share := make(map[int64]*waybill.Event, len(events)) // by id
	for _, event := range events {
		share[event.ID] = event
	}
	for _, d := range deliveries {
		if event := share[d.Event.ID]; event != nil {
			d.Event = event
		}
		d.Lease = o.registry.Receiver(d.Receiver).Lease
	}
	return deliveries, nil
}

// maxTakenSize limits the payloads of one answer, in bytes as they are sent. Otherwise a
// batch could take longer than its timeout each time. A single row has no limit.
const maxTakenSize int64 = 4 << 20

// eventsFirst finds out why a take got no rows. It returns the events if they have to be read
// before the take, and otherwise nil.
func (o *operations) eventsFirst(ctx context.Context, messages []waybill.Message, limit int64) ([]*waybill.Event, error) {
	var size, suspects []int64
	args := claimArgs(messages)
	err := o.send(ctx, query(&size, scan.One, takenSizeSQL, args...), query(&suspects, scan.One, suspectsSQL, args...))
	switch {
	case err != nil:
		return nil, err
	case size[0] > limit:
		return nil, fmt.Errorf("payloads of %d MB: %w", size[0]>>20, store.ErrTooLarge)
	case len(suspects) == 0:
		return nil, nil
	}
	events, err := find(ctx, o, "read their events", scan.Event, `SELECT `+eventColumnsSQL("payload")+heldEventsSQL, args...)
	return append([]*waybill.Event{}, events...), err // a row without its event is taken too
}

const heldEventsSQL = ` FROM waybill.event
        WHERE id = ANY(ARRAY(SELECT event_id FROM waybill.delivery WHERE id = ANY(ARRAY(` + heldSQL + `))))`

// takenSizeSQL measures the text, because pg_column_size counts compressed bytes.
const takenSizeSQL = `
       SELECT (COALESCE(sum(octet_length(payload::text)), 0) + COALESCE(sum(octet_length(headers::text)), 0))::bigint` + heldEventsSQL

// suspectsSQL selects rows for which the answer to an earlier take may have been lost. Their events
// are read before the take. Otherwise a payload that never arrives would count as a lost run each time.
const suspectsSQL = heldSQL + `
          AND (starts > attempts OR starts_with(last_error, '` + store.NotRun + `'))`

// takeSQL compares the claim and not the lease: an expired row that no relay has claimed
// again can still run. It changes no column that has an index.
//
// Receivers are compared by array_position, because the planner could otherwise read all of
// an index that has them. Pauses are read once for the statement.
const takeSQL = `
UPDATE waybill.delivery
   SET claimed_by = $4::text, claimed_at = GREATEST(now(), claimed_at + interval '1 microsecond'),
       taken_at = now(), starts = starts + 1,
       lease_expires_at = now() + ($6::bigint[])[array_position($5::text[], receiver)] * interval '1 microsecond'
 WHERE id = ANY(ARRAY(` + heldSQL + `
          AND array_position($5::text[], receiver) IS NOT NULL
          AND receiver <> ALL(ARRAY(
              SELECT declared.receiver
                FROM unnest($5::text[], $7::text[]) AS declared (receiver, lane)
                JOIN waybill.pause AS p ON p.lane = declared.lane AND p.receiver IN ('', declared.receiver)
               WHERE p.until IS NULL OR p.until > now()))
          AND starts - attempts <= $8::integer
          AND ($10::boolean OR cardinality(ARRAY(` + suspectsSQL + `)) = 0)
          AND (` + takenSizeSQL + `) <= $9::bigint` + lockSQL + `))
RETURNING id, event_id, receiver, target, attempts + 1, max_attempts, due_at, enqueued_at, deferred_at, claimed_by, claimed_at,
       starts - attempts - 1`

// takenEventsSQL reads each event once, because deliveries can share it. now() is the
// same in both statements.
var takenEventsSQL = `
SELECT ` + eventColumnsSQL("payload") + `
  FROM waybill.event
 WHERE id = ANY(ARRAY(
       SELECT event_id FROM waybill.delivery
        WHERE id = ANY($1::bigint[]) AND status = 'claimed' AND claimed_by = $2::text AND taken_at = now()))`
