package subscription

import (
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

var sqlite = statements{
	newestEvent: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	all:         `SELECT ` + columns + ` FROM waybill_subscription ORDER BY receiver`,
	write: `
INSERT INTO waybill_subscription (` + columns + `)
VALUES (@receiver, @revision, @lane, @events, @since, @served_at, false)
    ON CONFLICT (receiver) DO UPDATE
   SET revision = excluded.revision, lane = excluded.lane, events = excluded.events, since = excluded.since,
       served_at = excluded.served_at, ended = false
 WHERE revision = @read_revision
RETURNING true`,
	end: `
UPDATE waybill_subscription SET ended = true, revision = @revision WHERE receiver = @receiver AND NOT ended
RETURNING true`,

	countPlaceholders: `
SELECT n, since, COALESCE((SELECT last_error FROM waybill_delivery WHERE id = blocking), error, ''), aside, blocking
  FROM (SELECT count(*) AS n, min(due_at) FILTER (WHERE due_at <= @now) AS since,
               max(last_error) FILTER (WHERE due_at <= @now) AS error,
               count(*) FILTER (WHERE last_error <> '' AND due_at <= @now AND NOT ` + sqliteBlocks + `) AS aside,
               COALESCE(min(id) FILTER (WHERE ` + sqliteBlocks + `), 0) AS blocking
          FROM ` + sqliteDueIndex + ` WHERE receiver = @placeholder_receiver AND status = 'pending')`,
	releasePlaceholders: sqldb.Plain(`
UPDATE OR IGNORE ` + sqliteDueIndex + ` SET receiver = @receiver, available_at = max(due_at, @now)
 WHERE receiver = @placeholder_receiver AND status = 'pending' AND target <> ''`),
	deletePlaceholders: sqldb.Plain(`
DELETE FROM ` + sqliteDueIndex + ` WHERE receiver = @placeholder_receiver AND status = 'pending' AND target = ''
   AND attempts <= @attempts RETURNING true`),
	resetFailedPlaceholders: sqldb.Plain(`
UPDATE ` + sqliteDueIndex + ` SET available_at = ` + stored.MicrosOwnKey + `
 WHERE receiver IN (SELECT value FROM json_each(@receivers)) AND status = 'pending'
   AND attempts > 0 AND available_at < ` + stored.MicrosOwnKey),

	poll: pollSQLite,
	anyPlaceholder: `
SELECT id FROM ` + sqliteDueIndex + ` WHERE receiver IN (SELECT value FROM json_each(@unplanned)) AND status = 'pending' LIMIT 1`,
	lock: func([]string) sqldb.Lock { return sqldb.FileLock },
	next: func(_ sqldb.Tables, _ []string, by order) (string, named.Args) { return sqliteNext(by), nil },
	postponePlaceholder: `
UPDATE waybill_delivery
   SET attempts = attempts + 1, starts = starts + 1, last_error = @error,
       available_at = iif(@wait <> 0, @now + @wait, ` + stored.MicrosOwnKey + `),
       due_at = CASE WHEN @unwanted THEN @now + @wait WHEN target = '' THEN min(due_at, @now) ELSE due_at END
 WHERE id = @id`,
}

const sqliteBlocks = `(last_error <> '' AND available_at = ` + stored.MicrosOwnKey + `)`

const sqliteDueIndex = `waybill_delivery INDEXED BY waybill_delivery_due`

// sqliteTimed follows available_at, and selects the placeholders that have the due time of their event.
const sqliteTimed = ` < ` + stored.MicrosOwnKey + ` AND attempts = 0`

// sqliteIsLate is postgresIsLate.
const sqliteIsLate = `(available_at <= @now
       AND (attempts > 0 OR EXISTS (SELECT 1 FROM waybill_history WHERE delivery_id = waybill_delivery.id)))`

const (
	sqlitePending = `
       SELECT id FROM ` + sqliteDueIndex + ` WHERE receiver = r.value AND status = 'pending' AND available_at`
	sqliteSelectOwed = `
SELECT ` + owedColumns + `, ` + sqliteIsLate + `, @now
  FROM (SELECT value FROM json_each(@receivers)) AS r CROSS JOIN waybill_delivery`
)

// sqliteNext is one statement for all receivers, because it needs one snapshot.
func sqliteNext(by order) string {
	return sqliteSelectOwed + `
 WHERE id IN (` + sqlitePending + ` = ` + stored.MicrosOwnKey + ` ORDER BY ` + string(by) + ` LIMIT @limit)
 UNION ALL` + sqliteSelectOwed + `
 WHERE id IN (` + sqlitePending + sqliteTimed + ` AND NOT ` + sqliteIsLate + ` ORDER BY id LIMIT @limit)
 UNION ALL` + sqliteSelectOwed + `
 WHERE id IN (` + sqlitePending + ` <= @now ORDER BY available_at, id LIMIT @limit) AND ` + sqliteIsLate
}

func pollSQLite(db sqldb.Tables, reg *waybill.Registry, receivers []string, found *[]string) sqldb.Statement {
	return sqldb.Query(found, scanPlannedFor(db, reg), sqlitePoll, named.Args{"receivers": receivers})
}

// sqlitePoll returns the @receivers that have placeholders to plan.
const sqlitePoll = `
SELECT value FROM json_each(@receivers)
 WHERE EXISTS (SELECT 1 FROM ` + sqliteDueIndex + `
                WHERE receiver = value AND status = 'pending' AND available_at = ` + stored.MicrosOwnKey + `)
    OR EXISTS (SELECT 1 FROM ` + sqliteDueIndex + ` WHERE receiver = value AND status = 'pending' AND available_at <= @now)
    OR EXISTS (SELECT 1 FROM ` + sqliteDueIndex + `
                WHERE receiver = value AND status = 'pending' AND available_at` + sqliteTimed + `)`
