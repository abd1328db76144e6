package batches

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.SQLite, &sqlite) }

// No statement needs a lock, because a transaction has the write lock of the file. The statements name their indexes,
// because with the statistics of a small table SQLite would read the whole table. A plus sign rules an index out.
var sqlite = statements{
	insert: `
INSERT INTO waybill_batch (name, next_event, options, created_at) VALUES (@name, @next_event, @options, @now) RETURNING id`,
	share: sqldb.Plain(`SELECT id FROM waybill_batch WHERE id = @id AND ended_at IS NULL AND cancelled_at IS NULL`),
	shareOfEvent: sqldb.Plain(`
SELECT id FROM waybill_batch_member INDEXED BY waybill_batch_member_event CROSS JOIN waybill_batch ON id = batch_id
 WHERE event_id = @event AND +ended_at IS NULL AND cancelled_at IS NULL`),
	addMembers: withMembers(`INSERT OR IGNORE INTO waybill_batch_member (batch_id, event_id) SELECT @id, value FROM json_each(@events)`),

	anyOpen: `SELECT EXISTS (SELECT * FROM waybill_batch INDEXED BY waybill_batch_ended WHERE ended_at IS NULL)`,

	one: `SELECT ` + columns + ` FROM waybill_batch WHERE id = @id`,
	open: `
SELECT ` + columns + `
  FROM waybill_batch INDEXED BY waybill_batch_ended WHERE ended_at IS NULL AND id > @after ORDER BY id LIMIT @limit`,
	older: `
SELECT ` + columns + `
  FROM waybill_batch WHERE id < @before ORDER BY id DESC LIMIT @limit`,
	lock: `
SELECT ` + columns + `, next_event
  FROM waybill_batch NOT INDEXED WHERE id IN (SELECT value FROM json_each(@ids)) AND ended_at IS NULL ORDER BY id`,

	blockers: withWatches(`
SELECT w.batch, COALESCE(CASE WHEN ` + sqliteBlocks(`w.event`) + ` THEN w.event END, (
       SELECT event_id FROM ` + sqliteMembers + ` WHERE batch_id = w.batch AND ` + sqliteBlocks(`m.event_id`) + `
        ORDER BY event_id DESC LIMIT 1), 0)
  FROM (SELECT value ->> 'batch' AS batch, value ->> 'event' AS event, value ->> 'failed' AS failed
          FROM json_each(@watches)) AS w`),
	progress: `
SELECT ` + columns + `, (SELECT count(*) FROM ` + sqliteMembers + ` WHERE batch_id = @id), owed.*, settled.*
  FROM waybill_batch,
       (SELECT count(*), COALESCE(max(m.event_id), 0)
          FROM ` + sqliteMembers + ` CROSS JOIN ` + sqliteOwed + ` ON d.event_id = m.event_id
         WHERE batch_id = @id) AS owed,
       (SELECT count(*) FILTER (WHERE outcome = 'succeeded'), count(*) FILTER (WHERE outcome = 'failed'),
               count(*) FILTER (WHERE outcome = 'cancelled'),
               COALESCE(max(m.event_id) FILTER (WHERE outcome = 'failed'), 0), max(h.ended_at)
          FROM ` + sqliteMembers + ` CROSS JOIN ` + sqliteHistory + ` ON h.event_id = m.event_id
         WHERE batch_id = @id AND retried_at IS NULL) AS settled
 WHERE id = @id`,
	members: `SELECT event_id FROM ` + sqliteMembers + ` WHERE batch_id = @id AND event_id > @after ORDER BY event_id LIMIT @limit`,

	end: `
UPDATE waybill_batch
   SET ended_at = @now, next_event = NULL, state = NULL, fired_id = NULLIF(@fired, 0), members = @members,
       succeeded = @succeeded, failed = @failed, cancelled = @cancelled
 WHERE id = @id`,
	deleteMembers: `DELETE FROM waybill_batch_member WHERE batch_id = @id`,
	setState:      sqldb.Plain(`UPDATE waybill_batch SET state = @state WHERE id = @id AND ended_at IS NULL`),
	cancel: sqldb.Plain(`
UPDATE waybill_batch SET cancelled_at = COALESCE(cancelled_at, @now), next_event = NULL
 WHERE id = @id AND ended_at IS NULL RETURNING id`),

	membersAmong: `
SELECT event_id FROM waybill_batch_member INDEXED BY waybill_batch_member_event
 WHERE event_id IN (SELECT value FROM json_each(@events))`,
	deleteEnded: sqldb.Plain(`
DELETE FROM waybill_batch WHERE id IN (
       SELECT id FROM waybill_batch INDEXED BY waybill_batch_ended WHERE ended_at < @now - @keep LIMIT 1000)`),
}

const (
	sqliteMembers = `waybill_batch_member AS m INDEXED BY sqlite_autoindex_waybill_batch_member_1`
	sqliteOwed    = `waybill_delivery AS d INDEXED BY sqlite_autoindex_waybill_delivery_1`
	sqliteHistory = `waybill_history AS h INDEXED BY waybill_history_event`
)

// sqliteBlocks returns the condition that a member keeps the batch of the watch w open.
func sqliteBlocks(event string) string {
	return `(
       EXISTS (SELECT * FROM ` + sqliteOwed + ` WHERE d.event_id = ` + event + `)
    OR (w.failed AND EXISTS (
       SELECT * FROM ` + sqliteHistory + ` WHERE h.event_id = ` + event + ` AND outcome = 'failed' AND retried_at IS NULL)))`
}
