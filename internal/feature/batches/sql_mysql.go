package batches

import (
	"fmt"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

func init() { feature.Add(sqldb.MySQL, &mysql) }

// A member can have two rows, because a unique index would make the transactions of programs lock gaps.
// The writes follow the rules of store/mysql/lock.go.
var mysql = statements{
	insert: `
INSERT INTO waybill_batch (name, next_event, options, created_at, session_id)
VALUES (@name, @next_event, @options, @now, @writer);
SELECT 0 + LAST_INSERT_ID() LIMIT 1`, // ProxySQL would answer the plain form itself
	share: mysqlSelection(mysqlByID, mysqlAcceptsMembers, sqldb.ShareLock).Read(`id`),
	shareOfEvent: mysqlSelection(`
SELECT DISTINCT batch_id FROM waybill_batch_member FORCE INDEX (by_event) WHERE event_id = @event AND @visible`,
		mysqlAcceptsMembers, sqldb.ShareLock).Read(`id`),
	addMembers: addMembersMySQL,

	anyOpen: `SELECT count(*) FROM (SELECT 1 FROM ` + mysqlByEnd + ` WHERE ended_at IS NULL LIMIT 1) AS one`,

	one: `SELECT ` + columns + ` FROM waybill_batch WHERE id = @id`,
	open: `
SELECT ` + columns + `
  FROM ` + mysqlByEnd + ` WHERE ended_at IS NULL AND id > @after ORDER BY id LIMIT @limit`,
	older: `
SELECT ` + columns + `
  FROM waybill_batch WHERE id < @before ORDER BY id DESC LIMIT @limit`,
	lock: `
SELECT ` + columns + `, next_event
  FROM waybill_batch FORCE INDEX (PRIMARY) WHERE id IN (@ids) AND ended_at IS NULL ORDER BY id FOR UPDATE SKIP LOCKED`,

	blockers: blockersMySQL,
	progress: `
SELECT ` + columns + `, (SELECT count(*) FROM ` + mysqlDistinctMembers + `), owed.*, settled.*
  FROM waybill_batch,
       (SELECT count(*) AS n, COALESCE(max(m.event_id), 0) AS newest
          FROM ` + mysqlDistinctMembers + ` STRAIGHT_JOIN ` + mysqlOwed + ` ON d.event_id = m.event_id) AS owed,
       (SELECT COALESCE(sum(outcome = 'succeeded'), 0) AS successes, COALESCE(sum(outcome = 'failed'), 0) AS failures,
               COALESCE(sum(outcome = 'cancelled'), 0) AS cancels,
               COALESCE(max(IF(outcome = 'failed', m.event_id, NULL)), 0) AS newest, max(h.ended_at) AS settled_at
          FROM ` + mysqlDistinctMembers + ` STRAIGHT_JOIN ` + mysqlHistory + ` ON h.event_id = m.event_id
         WHERE retried_at IS NULL) AS settled
 WHERE id = @id`,
	members: `
SELECT DISTINCT event_id FROM ` + mysqlMembers + ` WHERE batch_id = @id AND event_id > @after ORDER BY event_id LIMIT @limit`,

	end: `
UPDATE waybill_batch
   SET ended_at = @now, next_event = NULL, state = NULL, fired_id = NULLIF(@fired, 0), members = @members,
       succeeded = @succeeded, failed = @failed, cancelled = @cancelled
 WHERE id = @id`,
	deleteMembers: `
DELETE waybill_batch_member FROM waybill_batch_member FORCE INDEX (by_batch)
 WHERE batch_id = @id AND COALESCE(session_id, 0) >= 0`,

	setState: mysqlSelection(mysqlByID, `ended_at IS NULL`, sqldb.SkipLocked).Change(
		mysqlUpdate + `state = @state` + mysqlLocked),
	cancel: mysqlSelection(mysqlByID, `ended_at IS NULL`, sqldb.AwaitLocked).Change(
		mysqlUpdate + `cancelled_at = COALESCE(cancelled_at, @now), next_event = NULL, session_id = @writer` + mysqlLocked),

	membersAmong: `SELECT event_id FROM waybill_batch_member FORCE INDEX (by_event) WHERE event_id IN (@events)`,
	deleteEnded: mysqlSelection(
		`SELECT id FROM `+mysqlByEnd+` WHERE ended_at < @now - @keep AND @visible ORDER BY ended_at LIMIT 5000`,
		`true`, sqldb.SkipLocked).Change(`DELETE waybill_batch FROM waybill_batch FORCE INDEX (PRIMARY)` + mysqlLocked),
}

const (
	mysqlByID           = `SELECT id FROM waybill_batch WHERE id = @id AND @visible`
	mysqlAcceptsMembers = `ended_at IS NULL AND cancelled_at IS NULL`

	mysqlUpdate    = `UPDATE waybill_batch FORCE INDEX (PRIMARY) SET `
	mysqlLocked    = ` WHERE id IN (@locked) AND ` + mysqlUnindexed
	mysqlUnindexed = `created_at <> 0`

	mysqlByEnd           = `waybill_batch FORCE INDEX (by_end)`
	mysqlMembers         = `waybill_batch_member AS m FORCE INDEX (by_batch)`
	mysqlDistinctMembers = `(SELECT DISTINCT event_id FROM ` + mysqlMembers + ` WHERE batch_id = @id) AS m`
	mysqlOwed            = `waybill_delivery AS d FORCE INDEX (by_event)`
	mysqlHistory         = `waybill_history AS h FORCE INDEX (by_event)`
)

func mysqlSelection(find, condition string, lock sqldb.RowLock) sqldb.Selection {
	return sqldb.Selection{Table: "waybill_batch", Unindexed: mysqlUnindexed, Find: find, Condition: condition, Lock: lock}
}

func addMembersMySQL(id int64, events []int64) sqldb.Statement {
	rows := make([]string, len(events))
	for i, event := range events {
		rows[i] = fmt.Sprintf("(%d,%d,@writer)", id, event)
	}
	return sqldb.Exec(`INSERT INTO waybill_batch_member (batch_id, event_id, session_id) VALUES ` + strings.Join(rows, ","))
}

func blockersMySQL(watches []watch) sqldb.Statement {
	rows := make([]string, len(watches))
	for i, w := range watches {
		rows[i] = fmt.Sprintf("SELECT %d AS batch, %d AS event, %t AS failed", w.Batch, w.Event, w.Failed)
	}
	return sqldb.Exec(`
SELECT w.batch, COALESCE(CASE WHEN ` + mysqlBlocks(`w.event`) + ` THEN w.event END, (
       SELECT event_id FROM ` + mysqlMembers + ` WHERE batch_id = w.batch AND ` + mysqlBlocks(`m.event_id`) + `
        ORDER BY batch_id DESC, event_id DESC LIMIT 1), 0)
  FROM (` + strings.Join(rows, ` UNION ALL `) + `) AS w`)
}

// mysqlBlocks returns the condition that a member keeps the batch of the watch w open. With EXISTS, the planner could
// read a whole table first.
func mysqlBlocks(event string) string {
	return `(
       (SELECT 1 FROM ` + mysqlOwed + ` WHERE d.event_id = ` + event + ` LIMIT 1) IS NOT NULL
    OR (w.failed AND (SELECT 1 FROM ` + mysqlHistory + ` WHERE h.event_id = ` + event + ` AND is_failed = 1 LIMIT 1) IS NOT NULL))`
}
