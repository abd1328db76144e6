package postgres

import (
	"crypto/rand"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/waybill-go/waybill/store"
)

// Most transactions fire one event for a few receivers. Its statement has no arrays, sorts or
// joins, because the server needs longer to set those up than to write the rows.

// maxListed limits the deliveries of that statement, because each number is prepared separately.
const maxListed = 8

// shape selects the text of the statement.
type shape struct {
	deliveries int
	dedupe     bool
	ordered    bool // see orderedReceiver
}

// shape returns false if the batch needs the general statement.
func (f *firedEvents) shape() (s shape, ok bool) {
	s = shape{deliveries: len(f.deliveries), dedupe: f.plans[0].DedupeKey != ""}
	if len(f.plans) > 1 || s.deliveries == 0 || s.deliveries > maxListed || f.hasUniqueKeys() {
		return s, false
	}
	for _, d := range f.deliveries {
		s.ordered = s.ordered || d.Receiver == orderedReceiver
	}
	return s, !s.ordered || s.deliveries == 1
}

const eventParams, deliveryParams = 11, 6

// oneArgs are the parameters of fireOneSQL.
func (f *firedEvents) oneArgs() []any {
	plan, e := f.plans[0], f.plans[0].Event
	args := append(make([]any, 0, eventParams+deliveryParams*len(f.deliveries)),
		newUID(), e.Name, int32(e.Version), string(e.Payload), f.headers[0], orNull(plan.DedupeKey), orNull(e.OccurredAt),
		orNull(e.CorrelationID), orNull(e.CausationID), orNull(plan.Suppressed), keepSeconds(plan))
	for _, d := range f.deliveries {
		args = append(args, d.Receiver, d.Target, store.TargetDigest(d.Target), d.maxAttempts(), orNull(d.DueAt), d.Delay.Microseconds())
	}
	return args
}

// newUID returns a UUID of version 4, like gen_random_uuid.
func newUID() string {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return pgtype.UUID{Bytes: b, Valid: true}.String()
}

var shapeTexts sync.Map

func (s shape) sql() string {
	if text, ok := shapeTexts.Load(s); ok {
		return text.(string)
	}
	conflict, available := "", "due_at"
	if s.dedupe {
		conflict = "ON CONFLICT (dedupe_key) WHERE dedupe_key IS NOT NULL DO NOTHING"
	}
	if s.ordered {
		available = "GREATEST(due_at, clock_timestamp())"
	}
	rows := make([]string, s.deliveries)
	for i := range rows {
		n := eventParams + i*deliveryParams
		rows[i] = fmt.Sprintf(listedSQL, n+1, n+2, n+3, n+4, n+5, n+6)
	}
	text := fmt.Sprintf(fireOneSQL, conflict, available, strings.Join(rows, ", "))
	shapeTexts.Store(s, text)
	return text
}

// fireOneSQL returns no row if the dedupe key exists.
const fireOneSQL = `
WITH written AS (
    INSERT INTO waybill.event (uid, name, version, payload, headers, recorded_at, dedupe_key, occurred_at,
                  correlation_id, causation_id, suppressed, keep_seconds)
    VALUES ($1::text::uuid, $2::text, $3::integer, $4::text::json, $5::text::json, now(), $6::text, $7::timestamptz,
            COALESCE($8::text, $1::text), $9::bigint, $10::text, $11::integer) %s
    RETURNING id
), deliveries AS (
    INSERT INTO waybill.delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at)
    SELECT id, receiver, target, digest, max_attempts, %s, due_at
      FROM written, (VALUES %s) AS d (receiver, target, digest, max_attempts, due_at)
)
SELECT id FROM written`

const listedSQL = `($%d::text, $%d::text, $%d::bytea, $%d::integer,
           GREATEST(now(), COALESCE($%d::timestamptz, now() + $%d::bigint * interval '1 microsecond')))`
