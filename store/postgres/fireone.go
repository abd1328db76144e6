package postgres

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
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
	details    bool // the event has a value that most lack
	delayed    bool
	held       bool
	ordered    bool // see orderedReceiver
}

// shape returns false if the batch needs the general statement.
func (f *firedEvents) shape() (s shape, ok bool) {
	plan, e := f.plans[0], f.plans[0].Event
	s = shape{
		deliveries: len(f.deliveries), dedupe: plan.DedupeKey != "", held: len(f.held) > 0,
		details: !e.OccurredAt.IsZero() || e.CorrelationID != "" || e.CausationID != 0 || plan.Keep != 0,
	}
	if len(f.plans) > 1 || s.deliveries == 0 || s.deliveries > maxListed || f.hasUniqueKeys() {
		return s, false
	}
	for _, d := range f.deliveries {
		s.ordered = s.ordered || d.Receiver == orderedReceiver
		s.delayed = s.delayed || !d.DueAt.IsZero() || d.Delay != 0
	}
	return s, !s.ordered || s.deliveries == 1
}

// args returns the parameters of the statement.
func (s shape) args(f *firedEvents) []any {
	plan, e := f.plans[0], f.plans[0].Event
	args := append(make([]any, 0, 16), newUID(), e.Name, int32(e.Version), string(e.Payload), f.headers[0], orNull(plan.DedupeKey))
	if s.details {
		args = append(args, orNull(e.OccurredAt), orNull(e.CorrelationID), orNull(e.CausationID), keepSeconds(plan))
	}
	for _, d := range f.deliveries {
		args = append(args, d.Receiver, d.Target, store.TargetDigest(d.Target), d.maxAttempts())
		if s.delayed {
			args = append(args, orNull(d.DueAt), d.Delay.Microseconds())
		}
		if s.held {
			args = append(args, d.heldAt())
		}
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
	details, conflict, due, available := `NULL, $1::text, NULL, NULL`, "", `now()`, `due_at`
	if s.details {
		details = `?::timestamptz, COALESCE(?::text, $1::text), ?::bigint, ?::integer`
	}
	if s.dedupe {
		conflict = `ON CONFLICT (dedupe_key) WHERE dedupe_key IS NOT NULL DO NOTHING`
	}
	if s.delayed {
		due = `GREATEST(now(), COALESCE(?::timestamptz, now() + ?::bigint * interval '1 microsecond'))`
	}
	if s.ordered {
		available = `GREATEST(due_at, clock_timestamp())`
	}
	if s.held { // the parameter follows due_at, and gets the name column6
		due, available = due+`, ?::timestamptz`, `COALESCE(column6, due_at)`
	}
	rows := slices.Repeat([]string{`(?::text, ?::text, ?::bytea, ?::integer, ` + due + `)`}, s.deliveries)
	text := fmt.Sprintf(fireOneSQL, details, conflict, available, strings.Join(rows, ", "))
	for n := range strings.Count(text, "?") {
		text = strings.Replace(text, "?", "$"+strconv.Itoa(n+1), 1)
	}
	shapeTexts.Store(s, text)
	return text
}

// fireOneSQL returns no row if the dedupe key exists. Each ? is the next parameter.
const fireOneSQL = `
WITH written AS (
    INSERT INTO waybill.event (uid, name, version, payload, headers, dedupe_key, recorded_at,
                  occurred_at, correlation_id, causation_id, keep_seconds)
    VALUES (?::text::uuid, ?::text, ?::integer, ?::text::json, ?::text::json, ?::text, now(), %s) %s
    RETURNING id
), deliveries AS (
    INSERT INTO waybill.delivery (event_id, receiver, target, target_digest, max_attempts, available_at, due_at)
    SELECT id, receiver, target, digest, max_attempts, %s, due_at
      FROM written, (VALUES %s) AS d (receiver, target, digest, max_attempts, due_at)
)
SELECT id FROM written`
