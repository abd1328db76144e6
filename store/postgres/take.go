package postgres

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port/hint"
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
		shortColumn(declared, func(r *waybill.Receiver) int64 { return r.Lease.Microseconds() }),
		shortColumn(declared, func(r *waybill.Receiver) string { return r.Lane }),
		store.MaxLostRuns(ctx), size, !hint.From(ctx).OwnPayloads)
	take := func(eventsRead bool) error {
		return o.planned().send(ctx, query(&deliveries, scan.TakenWithEvent, takeSQL, append(args, eventsRead)...))
	}
	err := take(false)
	if err == nil && len(deliveries) == 0 {
		if events, err = o.eventsFirst(ctx, messages, size); err == nil && events != nil {
			err = take(true)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("take %d deliveries: %w", len(messages), err)
	}
	shareEvents(deliveries, events)
	for _, d := range deliveries {
		d.Lease = o.registry.Receiver(d.Receiver).Lease
	}
	return deliveries, nil
}

// shortColumn is column without the repeats of its last value, because receivers often have equal options.
func shortColumn[R any, V comparable](rows []R, value func(R) V) []V {
	n := len(rows)
	for n > 1 && value(rows[n-2]) == value(rows[n-1]) {
		n--
	}
	return column(rows[:n], value)
}

// shareEvents gives each delivery its event, which has come with one of them or was read before.
func shareEvents(deliveries []*waybill.Delivery, read []*waybill.Event) {
	events := make(map[int64]*waybill.Event, len(deliveries))
	for _, event := range read {
		events[event.ID] = event
	}
	for _, d := range deliveries {
		if d.Event.UID != "" {
			events[d.Event.ID] = d.Event
		}
	}
	for _, d := range deliveries {
		d.Event = cmp.Or(events[d.Event.ID], d.Event)
	}
}

// maxTakenSize limits the payloads of one answer, in bytes as they are sent. Otherwise a
// batch could take longer than its timeout each time. A single row has no limit.
const maxTakenSize int64 = 4 << 20

// eventsFirst finds out why a take got no rows. It returns the events if they have to be read
// before the take, and otherwise nil.
func (o *operations) eventsFirst(ctx context.Context, messages []waybill.Message, limit int64) ([]*waybill.Event, error) {
	var size, suspects, eventless []int64
	args := claimArgs(messages)
	err := o.send(ctx, query(&size, scan.One, takenSizeSQL, args...), query(&suspects, scan.One, suspectsSQL, args...),
		query(&eventless, scan.One, eventlessSQL, args...))
	if err == nil && len(eventless) > 0 {
		err = o.checkVisible(ctx, "event")
	}
	switch {
	case err != nil:
		return nil, err
	case size[0] > limit:
		return nil, fmt.Errorf("payloads of %d MB: %w", size[0]>>20, store.ErrTooLarge)
	case len(suspects) == 0 && len(eventless) == 0:
		return nil, nil
	}
	events, err := find(ctx, o, "read their events", scan.Event, `SELECT `+eventColumnsSQL("payload")+heldEventsSQL, args...)
	return append([]*waybill.Event{}, events...), err // a row without its event is taken too
}

const heldEventsSQL = ` FROM waybill.event
        WHERE id = ANY(ARRAY(SELECT event_id FROM waybill.delivery WHERE id = ANY(ARRAY(` + heldSQL + `))))`

// sentBytesSQL measures the text, because pg_column_size counts compressed bytes.
const (
	sentBytesSQL = `(COALESCE(sum(octet_length(payload::text)), 0) + COALESCE(sum(octet_length(headers::text)), 0))::bigint`
	takenSizeSQL = `SELECT ` + sentBytesSQL + heldEventsSQL
)

// suspectsSQL selects rows for which the answer to an earlier take may have been lost. Their events
// are read before the take. Otherwise a payload that never arrives would count as a lost run each time.
const (
	suspectsSQL = heldSQL + ` AND ` + suspectSQL
	suspectSQL  = `(starts > attempts OR starts_with(last_error, '` + store.NotRun + `'))`
)

// eventlessSQL selects rows without an event. A worker fails these for good, so they are taken only
// if row-level security cannot be the reason.
const eventlessSQL = heldSQL + ` AND NOT EXISTS (SELECT FROM waybill.event AS e WHERE e.id = event_id OFFSET 0)`

// takeSQL compares the claim and not the lease: an expired row that no relay has claimed
// again can still run. It changes no column that has an index.
//
// It looks up each row and each event once. An event comes with only one of its deliveries. Receivers are
// compared by array_position, because the planner could otherwise read all of an index that has them.
const takeSQL = `
WITH paused AS MATERIALIZED (
    SELECT lane, receiver FROM waybill.pause WHERE lane >= '' AND (until IS NULL OR until > now())
), held AS MATERIALIZED (
    SELECT place, declared, suspect OR nth = 1 AND e.uid IS NULL AS suspect, e.*
      FROM (SELECT d.*, row_number() OVER (PARTITION BY event_id) AS nth
              FROM unnest($1::bigint[], $2::text[], $3::timestamptz[]) AS m (id, claimed_by, claimed_at), LATERAL (
                   SELECT ctid AS place, event_id, receiver, array_position($5::text[], receiver) AS declared, ` + suspectSQL + ` AS suspect
                     FROM waybill.delivery
                    WHERE id = m.id AND status = 'claimed' AND claimed_by = m.claimed_by AND claimed_at = m.claimed_at
                      AND starts - attempts <= $8::integer
                   OFFSET 0` + lockSQL + `) AS d
             WHERE declared IS NOT NULL AND NOT EXISTS (
                   SELECT FROM paused AS p WHERE p.receiver = d.receiver OR p.receiver = '' AND p.lane = ($7::text[])[LEAST(declared, cardinality($7::text[]))])) AS d
      LEFT JOIN LATERAL (
           SELECT uid, name, version, CASE WHEN $10::boolean THEN payload END AS payload, headers, recorded_at, occurred_at,
                  COALESCE(correlation_id, id::text) AS correlation_id, causation_id
             FROM waybill.event WHERE id = event_id AND nth = 1 AND NOT $11::boolean OFFSET 0) AS e ON true
)
UPDATE waybill.delivery AS d
   SET claimed_by = $4::text, claimed_at = GREATEST(now(), claimed_at + interval '1 microsecond'),
       taken_at = now(), starts = starts + 1,
       lease_expires_at = now() + ($6::bigint[])[LEAST(declared, cardinality($6::bigint[]))] * interval '1 microsecond'
  FROM held
 WHERE d.ctid = place AND (SELECT $11::boolean OR NOT bool_or(suspect) AND ` + sentBytesSQL + ` <= $9::bigint FROM held)
RETURNING id, event_id, receiver, target, attempts + 1, max_attempts, due_at, enqueued_at, deferred_at, claimed_by, claimed_at,
       starts - attempts - 1, COALESCE(uid::text, ''), COALESCE(name, ''), COALESCE(version, 0), payload, headers, recorded_at,
       COALESCE(occurred_at, recorded_at), COALESCE(correlation_id, ''), COALESCE(causation_id, 0)`
