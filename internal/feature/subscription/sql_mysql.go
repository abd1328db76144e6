package subscription

import (
	"fmt"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

var mysql = statements{
	newestEvent: `SELECT COALESCE(max(id), 0) FROM waybill_event`,
	all:         `SELECT ` + columns + ` FROM waybill_subscription ORDER BY receiver`,
	// The INSERT locks an existing row for writing. INSERT IGNORE would share it, and two relays would deadlock.
	write: `
INSERT INTO waybill_subscription (` + columns + `)
VALUES (@receiver, @read_revision, @lane, @events, @since, @served_at, true) ON DUPLICATE KEY UPDATE ended = ended;
UPDATE waybill_subscription
   SET revision = @revision, lane = @lane, events = @events, since = @since, served_at = @served_at, ended = false
 WHERE receiver = @receiver AND revision = @read_revision;
SELECT true FROM DUAL WHERE ROW_COUNT() > 0`,
	end: `
UPDATE waybill_subscription SET ended = true, revision = @revision WHERE receiver = @receiver AND ended = false;
SELECT true FROM DUAL WHERE ROW_COUNT() > 0`,

	countPlaceholders: `
SELECT n, since, COALESCE((SELECT last_error FROM waybill_delivery WHERE id = blocking), error, ''), aside, blocking
  FROM (SELECT count(*) AS n, min(IF(due_at <= @now, due_at, NULL)) AS since,
               max(IF(due_at <= @now, last_error, NULL)) AS error,
               COALESCE(sum(last_error <> '' AND due_at <= @now AND NOT ` + mysqlBlocks + `), 0) AS aside,
               COALESCE(min(IF(` + mysqlBlocks + `, id, NULL)), 0) AS blocking
          FROM ` + mysqlDueIndex + ` WHERE status = 'pending' AND receiver = @placeholder_receiver) AS counted`,

	releasePlaceholders: mysqlSelection(`receiver = @placeholder_receiver AND target <> ''`, `
       AND (SELECT 1 FROM waybill_delivery AS own FORCE INDEX (by_event)
             WHERE own.event_id = p.event_id AND own.receiver = @receiver AND own.target = p.target LIMIT 1) IS NULL`).Change(
		mysqlUpdate + `receiver = @receiver, available_at = GREATEST(due_at, @now)` + mysqlLocked),
	deletePlaceholders: mysqlSelection(`receiver = @placeholder_receiver AND target = '' AND attempts <= @attempts`, ``).Change(
		`DELETE waybill_delivery FROM waybill_delivery FORCE INDEX (PRIMARY)` + mysqlLocked),
	resetFailedPlaceholders: mysqlSelection(
		`receiver IN (@receivers) AND attempts > 0 AND available_at < `+stored.MicrosOwnKey, ``).Change(
		mysqlUpdate + `available_at = ` + stored.MicrosOwnKey + mysqlLocked),

	poll: pollMySQL,
	anyPlaceholder: `
SELECT id FROM ` + mysqlDueIndex + ` WHERE status = 'pending' AND receiver IN (@unplanned) AND ` + mysqlUnindexed + ` LIMIT 1`,
	lock: lockMySQL,
	next: nextMySQL,
	postponePlaceholder: mysqlUpdate + `attempts = attempts + 1, starts = starts + 1, last_error = @error,
       available_at = IF(@wait <> 0, @now + @wait, ` + stored.MicrosOwnKey + `),
       due_at = CASE WHEN @unwanted THEN @now + @wait WHEN target = '' THEN LEAST(due_at, @now) ELSE due_at END
 WHERE id = @id`,
}

const (
	mysqlDueIndex = `waybill_delivery AS p FORCE INDEX (by_due)`
	mysqlBlocks   = `(last_error <> '' AND available_at = ` + stored.MicrosOwnKey + `)`

	mysqlUpdate    = `UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET `
	mysqlLocked    = ` WHERE id IN (@locked) AND ` + mysqlUnindexed
	mysqlUnindexed = `max_attempts >= 0`
)

// mysqlSelection selects placeholders. ofOthers is a further condition, which reads other rows.
func mysqlSelection(condition, ofOthers string) sqldb.Selection {
	condition = `status = 'pending' AND ` + condition
	return sqldb.Selection{
		Table: "waybill_delivery", Unindexed: mysqlUnindexed,
		Find: `SELECT id FROM ` + mysqlDueIndex + ` WHERE @visible AND ` + condition + ofOthers, Condition: condition,
	}
}

// These select the placeholders of the receiver %[1]s, as those for PostgreSQL do. For mysqlUnindexed, see stopsAtItsEnd
// in package store/mysql.
const (
	mysqlPending = ` FROM ` + mysqlDueIndex + ` WHERE ` + mysqlUnindexed + `
   AND status = 'pending' AND receiver = %[1]s AND available_at`
	mysqlNew   = mysqlPending + ` = ` + stored.MicrosOwnKey
	mysqlDue   = mysqlPending + ` <= @now`
	mysqlTimed = mysqlPending + ` < ` + stored.MicrosOwnKey + ` AND attempts = 0`

	// mysqlIsLate is postgresIsLate.
	mysqlIsLate = `(available_at <= @now AND (attempts > 0 OR
       (SELECT 1 FROM waybill_history FORCE INDEX (by_delivery) WHERE delivery_id = p.id LIMIT 1) IS NOT NULL))`

	// mysqlNextNew and mysqlNextRest surround the order.
	mysqlNextNew = `
(SELECT ` + owedColumns + `, false, @now` + mysqlNew + ` ORDER BY `
	mysqlNextRest = ` LIMIT @limit)
 UNION ALL
(SELECT ` + owedColumns + `, false, @now` + mysqlTimed + ` AND NOT ` + mysqlIsLate + ` ORDER BY id LIMIT @limit)
 UNION ALL
(SELECT ` + owedColumns + `, true, @now
   FROM (SELECT *` + mysqlDue + ` ORDER BY available_at, id LIMIT @limit) AS p WHERE ` + mysqlIsLate + `)`

	mysqlPoll = `
SELECT %[1]s FROM DUAL
 WHERE COALESCE((SELECT 1` + mysqlNew + ` LIMIT 1), (SELECT 1` + mysqlDue + ` LIMIT 1), (SELECT 1` + mysqlTimed + ` LIMIT 1))`
)

// mysqlForEach has a branch for each receiver, because a correlated subquery could not use the whole index.
func mysqlForEach(receivers []string, branch string) (string, named.Args) {
	args := named.Args{}
	branches := make([]string, len(receivers))
	for i, receiver := range receivers {
		name := fmt.Sprint("receiver_", i)
		args[name], branches[i] = receiver, fmt.Sprintf(branch, "@"+name)
	}
	return strings.Join(branches, ` UNION ALL `), args
}

func lockMySQL(keys []string) sqldb.Lock {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = "plan " + key
	}
	return sqldb.NamedLock(names...)
}

func nextMySQL(_ sqldb.Tables, receivers []string, by order) (string, named.Args) {
	return mysqlForEach(receivers, mysqlNextNew+string(by)+mysqlNextRest)
}

func pollMySQL(db sqldb.Tables, reg *waybill.Registry, receivers []string, found *[]string) sqldb.Statement {
	text, args := mysqlForEach(receivers, mysqlPoll)
	return sqldb.Query(found, scanPlannedFor(db, reg), text, args)
}
