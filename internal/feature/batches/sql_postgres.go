package batches

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.Postgres, &postgres) }

// FOR KEY SHARE conflicts with the FOR UPDATE of lock, but not with the UPDATE of cancel.
//
// Each OFFSET 0, and the empty text after outcome, keeps the planner to the index of one event.
var postgres = statements{
	insert: `
INSERT INTO waybill.batch (name, next_event, options, created_at)
VALUES (@name::text, @next_event::text::json, @options::text::json, now()) RETURNING id`,
	share: sqldb.Plain(`
SELECT id FROM waybill.batch WHERE id = @id::bigint AND ` + postgresIsOpen + ` AND cancelled_at IS NULL FOR KEY SHARE`),
	shareOfEvent: sqldb.Plain(`
SELECT id FROM waybill.batch
 WHERE id = ANY(ARRAY(SELECT batch_id FROM waybill.batch_member WHERE event_id = @event::bigint)) AND ` + postgresIsOpen + ` AND cancelled_at IS NULL
 ORDER BY id FOR KEY SHARE`),
	addMembers: withMembers(`
INSERT INTO waybill.batch_member (batch_id, event_id) SELECT @id::bigint, unnest(@events::bigint[]) ON CONFLICT DO NOTHING`),

	anyOpen: `SELECT count(*) FROM (SELECT FROM waybill.batch WHERE ended_at IS NULL ORDER BY ended_at, id LIMIT 1) AS first`,
	mayRead: `SELECT has_table_privilege(/*name*/'waybill.batch', 'SELECT')::integer`,

	one: `SELECT ` + columns + ` FROM waybill.batch WHERE id = @id::bigint`,
	// The order is that of the index of ended_at, because the primary key would lead through all ended batches.
	open: `
SELECT ` + columns + `
  FROM waybill.batch WHERE ended_at IS NULL AND id > @after::bigint ORDER BY ended_at, id LIMIT @limit::integer`,
	older: `
SELECT ` + columns + `
  FROM waybill.batch WHERE id < @before::bigint ORDER BY id DESC LIMIT @limit::integer`,
	lock: `
SELECT ` + columns + `, next_event
  FROM waybill.batch WHERE id = ANY(@ids::bigint[]) AND ` + postgresIsOpen + `
 ORDER BY id FOR UPDATE SKIP LOCKED`,

	// The comparison of rows leaves only the primary key. The index of events also has the members of other batches.
	blockers: withWatches(`
SELECT w.batch, COALESCE(CASE WHEN ` + postgresBlocks(`w.event`) + ` THEN w.event END, (
       SELECT event_id FROM waybill.batch_member AS m
        WHERE batch_id >= w.batch AND (batch_id, event_id) < (w.batch + 1, 0) AND ` + postgresBlocks(`m.event_id`) + `
        ORDER BY batch_id DESC, event_id DESC LIMIT 1), 0)
  FROM json_to_recordset(@watches::text::json) AS w (batch bigint, event bigint, failed boolean)`),
	progress: `
SELECT ` + columns + `, owed.*, settled.*
  FROM waybill.batch,
       (SELECT count(*), COALESCE(sum(n), 0)::bigint, COALESCE(max(event_id) FILTER (WHERE n > 0), 0)
          FROM waybill.batch_member AS m
         CROSS JOIN LATERAL (SELECT count(*) FROM waybill.delivery WHERE event_id = m.event_id) AS d (n)
         WHERE batch_id = @id::bigint) AS owed,
       (SELECT count(*) FILTER (WHERE outcome = 'succeeded'), count(*) FILTER (WHERE outcome = 'failed'),
               count(*) FILTER (WHERE outcome = 'cancelled'),
               COALESCE(max(event_id) FILTER (WHERE outcome = 'failed'), 0), max(ended_at)
          FROM waybill.batch_member AS m
         CROSS JOIN LATERAL (
               SELECT outcome, ended_at FROM waybill.history WHERE event_id = m.event_id AND retried_at IS NULL OFFSET 0) AS h
         WHERE batch_id = @id::bigint) AS settled
 WHERE id = @id::bigint`,
	members: `
SELECT event_id FROM waybill.batch_member
 WHERE batch_id <= @id::bigint AND (batch_id, event_id) > (@id::bigint, @after::bigint)
 ORDER BY batch_id, event_id LIMIT @limit::integer`,

	end: `
UPDATE waybill.batch
   SET ended_at = now(), next_event = NULL, state = NULL, fired_id = NULLIF(@fired::bigint, 0), members = @members::bigint,
       succeeded = @succeeded::bigint, failed = @failed::bigint, cancelled = @cancelled::bigint
 WHERE id = @id::bigint`,
	deleteMembers: `DELETE FROM waybill.batch_member WHERE batch_id = @id::bigint`,
	setState: sqldb.Plain(`
UPDATE waybill.batch SET state = @state::text::json
 WHERE id = (SELECT id FROM waybill.batch WHERE id = @id::bigint AND ` + postgresIsOpen + ` FOR UPDATE SKIP LOCKED)`),
	cancel: sqldb.Plain(`
UPDATE waybill.batch SET cancelled_at = COALESCE(cancelled_at, now()), next_event = NULL
 WHERE id = @id::bigint AND ` + postgresIsOpen + ` RETURNING id`),

	membersAmong: `SELECT event_id FROM waybill.batch_member WHERE event_id = ANY(@events::bigint[])`,
	// A snapshot from before a cancel can add members even after the end.
	deleteEnded: sqldb.Plain(`
WITH deleted AS (
    DELETE FROM waybill.batch WHERE id = ANY(ARRAY(
           SELECT id FROM waybill.batch WHERE ended_at < now() - @keep::bigint * interval '1 microsecond'
            ORDER BY ended_at LIMIT 5000 FOR UPDATE SKIP LOCKED)) RETURNING id)
DELETE FROM waybill.batch_member WHERE batch_id = ANY(ARRAY(SELECT id FROM deleted))`),
}

// postgresIsOpen matches no index, so that a batch is found by its id and not among all open ones.
const postgresIsOpen = `COALESCE(ended_at IS NULL, false)`

// postgresBlocks returns the condition that a member keeps the batch of the watch w open.
func postgresBlocks(event string) string {
	return `(
       EXISTS (SELECT FROM waybill.delivery WHERE event_id = ` + event + ` OFFSET 0)
    OR (w.failed AND EXISTS (
       SELECT FROM waybill.history WHERE event_id = ` + event + ` AND outcome || '' = 'failed' AND retried_at IS NULL OFFSET 0)))`
}
