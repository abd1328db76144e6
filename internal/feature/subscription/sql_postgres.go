package subscription

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

var postgres = statements{
	newestEvent: `SELECT COALESCE(max(id), 0) FROM waybill.event`,
	all:         `SELECT ` + columns + ` FROM waybill.subscription ORDER BY receiver COLLATE "C"`,
	write: `
INSERT INTO waybill.subscription AS s (` + columns + `)
VALUES (@receiver::text, @revision::bigint, @lane::text, @events::text::json, @since::timestamptz,
       @served_at::timestamptz, false)
    ON CONFLICT (receiver) DO UPDATE
   SET revision = excluded.revision, lane = excluded.lane, events = excluded.events, since = excluded.since,
       served_at = excluded.served_at, ended = false
 WHERE s.revision = @read_revision::bigint
RETURNING true`,
	end: `
UPDATE waybill.subscription SET ended = true, revision = @revision::bigint
 WHERE receiver = @receiver::text AND NOT ended
RETURNING true`,

	countPlaceholders: `
SELECT count(*), min(due_at) FILTER (WHERE due_at <= now()),
       COALESCE((SELECT last_error FROM waybill.delivery WHERE id = min(d.id) FILTER (WHERE blocks)),
                max(last_error) FILTER (WHERE due_at <= now()), ''),
       count(*) FILTER (WHERE last_error <> '' AND due_at <= now() AND NOT blocks),
       COALESCE(min(id) FILTER (WHERE blocks), 0)
  FROM waybill.delivery AS d, LATERAL (SELECT last_error <> '' AND available_at = ` + stored.PostgresOwnKey + `) AS b (blocks)
 WHERE receiver = @placeholder_receiver::text AND status = 'pending'`,
	releasePlaceholders: sqldb.Plain(`
UPDATE waybill.delivery AS n SET receiver = @receiver::text, available_at = GREATEST(due_at, now())
 WHERE receiver = @placeholder_receiver::text AND status = 'pending' AND target <> ''
   AND NOT EXISTS (SELECT FROM waybill.delivery
                    WHERE event_id = n.event_id AND receiver = @receiver::text AND target_digest = n.target_digest)`),
	deletePlaceholders: sqldb.Plain(`
DELETE FROM waybill.delivery WHERE receiver = @placeholder_receiver::text AND status = 'pending' AND target = ''
   AND attempts <= @attempts::integer
RETURNING true`),
	resetFailedPlaceholders: sqldb.Plain(`
UPDATE waybill.delivery SET available_at = ` + stored.PostgresOwnKey + `
 WHERE id = ANY(ARRAY(
       SELECT id FROM waybill.delivery
        WHERE receiver = ANY(@receivers::text[]) AND status = 'pending' AND available_at < ` + stored.PostgresOwnKey + `
          AND attempts > 0
          FOR UPDATE SKIP LOCKED))`),

	poll: pollPostgres,
	anyPlaceholder: `
SELECT max((SELECT id FROM waybill.delivery WHERE receiver = r.name AND status = 'pending' ORDER BY available_at, id LIMIT 1))
  FROM unnest(@unplanned::text[]) AS r (name)`,
	lock: func(keys []string) sqldb.Lock { return sqldb.AdvisoryLock(postgresLock, named.Args{"keys": keys}) },
	next: nextPostgres,
	postponePlaceholder: `
UPDATE waybill.delivery
   SET attempts = attempts + 1, starts = starts + 1, last_error = @error::text,
       available_at = CASE WHEN @wait::bigint <> 0 THEN next.at ELSE ` + stored.PostgresOwnKey + ` END,
       due_at = CASE WHEN @unwanted::boolean THEN next.at WHEN target = '' THEN LEAST(due_at, now()) ELSE due_at END
  FROM (SELECT now() + @wait::bigint * interval '1 microsecond') AS next (at)
 WHERE id = @id::bigint`,
}

// These select the placeholders of the receiver r.name in the order of the index of due rows. A timed placeholder has
// the due time of its event instead of the value of a new one: see stored.PlaceholderPrefix.
const (
	postgresPending = `FROM waybill.delivery WHERE receiver = r.name AND status = 'pending' AND available_at`
	postgresNew     = postgresPending + ` = ` + stored.PostgresOwnKey + ` AND id >= @from::bigint ORDER BY available_at, `
	postgresDue     = postgresPending + ` <= now() ORDER BY available_at, id`
	postgresTimed   = postgresPending + ` < ` + stored.PostgresOwnKey + ` AND attempts = 0
	    ORDER BY available_at, id`
)

// postgresIsLate holds for a placeholder p that was set aside, or was cancelled and retried. A due time that has passed does
// not make it late, because the order must not depend on when the subscriber's relay runs.
const postgresIsLate = `(available_at <= now()
           AND (attempts > 0 OR EXISTS (SELECT FROM waybill.history WHERE delivery_id = p.id OFFSET 0)))`

func postgresNext(by order) string {
	return `
SELECT placeholder.*, now() FROM unnest(@receivers::text[]) AS r (name)
 CROSS JOIN LATERAL (
       (SELECT ` + owedColumns + `, false AS late ` + postgresNew + string(by) + ` LIMIT @limit::integer)
        UNION ALL
       (SELECT ` + owedColumns + `, false
          FROM (SELECT * FROM (SELECT * ` + postgresTimed + ` OFFSET 0) AS timed ORDER BY id OFFSET 0) AS p
         WHERE NOT ` + postgresIsLate + ` ORDER BY id LIMIT @limit::integer)
        UNION ALL
       (SELECT ` + owedColumns + `, true
          FROM (SELECT * ` + postgresDue + ` LIMIT @limit::integer) AS p WHERE ` + postgresIsLate + `)) AS placeholder`
}

// postgresPoll returns the receivers that have placeholders to plan, and the fields of position.Polled. It has no
// EXISTS, because that would ignore the order and could choose another index. A timed placeholder moves the position to
// the start, because it joins the new ones with its old id if it fails.
const postgresPoll = `
WITH found AS MATERIALIZED (
    SELECT name,
           COALESCE((SELECT 0 ` + postgresTimed + ` LIMIT 1), (SELECT id ` + postgresNew + `id LIMIT 1)) AS first,
           (SELECT id ` + postgresDue + ` LIMIT 1) AS due
      FROM unnest(@receivers::text[]) AS r (name)
)
SELECT (SELECT COALESCE(json_agg(name), '[]')::text FROM found WHERE COALESCE(first, due) IS NOT NULL),
       (SELECT COALESCE(min(first), @none::bigint) FROM found),
       COALESCE(CASE WHEN has_sequence_privilege(/*name*/'waybill.delivery_id_seq', 'SELECT, USAGE')
                     THEN pg_sequence_last_value(/*name*/'waybill.delivery_id_seq') END, 0),
       oldest::text::bigint + age(oldest::xid), oldest::text::bigint
  FROM pg_snapshot_xmin(pg_current_snapshot()) AS oldest`

// postgresLock locks each key of a receiver. The table's OID separates these locks from all others.
const postgresLock = `
SELECT bool_and(pg_try_advisory_xact_lock(/*name*/'waybill.subscription'::regclass::oid::integer, hashtext(key)))
  FROM unnest(@keys::text[]) AS key`
