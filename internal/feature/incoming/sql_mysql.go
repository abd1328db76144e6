package incoming

import (
	"github.com/waybill-go/waybill/internal/feature/plug"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// No trigger sets a retry_at here, so a row has failed if it has one.
var mysql = statements{
	// These are probes, because the store's watch already sends most of the statements of an idle process.
	poll: func(p *plug.Poll, work *Work) {
		p.Probes = append(p.Probes,
			sqldb.Probe{Text: `SELECT 1` + mysqlByRetry + `retry_at IS NULL LIMIT 1`, Set: func(int64) { work.Waiting = true }},
			sqldb.Probe{Text: `SELECT 1` + mysqlByRetry + `retry_at <= @now LIMIT 1`, Set: func(int64) { work.RetryDue = true }})
	},

	lock:        sqldb.NamedLock("incoming"),
	waitingFrom: fromTheStart,
	failedFrom:  fromTheStart,

	readWaiting: mysqlBatch(`retry_at IS NULL`, `id`),
	readFailed:  mysqlBatch(`retry_at <= @now`, `retry_at, id`),
	deleteDone:  mysqlDelete + ` WHERE id IN (@ids) AND ` + mysqlUnindexed,
	fail:        `UPDATE waybill_incoming SET error = @error, retry_at = @now + @wait WHERE id = @id`,

	// A producer can have written NULL as inserted_at.
	state: `
SELECT w.n, w.since, f.n, f.since, (SELECT error FROM waybill_incoming WHERE id = f.first_id)
  FROM (SELECT count(*) AS n, min(COALESCE(inserted_at, @now)) AS since
          FROM (SELECT inserted_at` + mysqlByRetry + `retry_at IS NULL ORDER BY id LIMIT @limit) AS waiting) AS w,
       (SELECT count(*) AS n, min(COALESCE(inserted_at, @now)) AS since, min(id) AS first_id
          FROM (SELECT id, inserted_at` + mysqlByRetry + `retry_at IS NOT NULL LIMIT @limit) AS failed) AS f`,

	rows: `
SELECT id, CAST(LEFT(name, 2001) AS BINARY), CAST(LEFT(payload, 2001) AS BINARY), CAST(LEFT(headers, 2001) AS BINARY),
       CAST(LEFT(due_at, 2001) AS BINARY), inserted_at, error, retry_at` + mysqlSelected,
	retry: mysqlFiltered.Change(
		`UPDATE waybill_incoming FORCE INDEX (PRIMARY) SET retry_at = @now WHERE id IN (@locked) AND ` + mysqlUnindexed),
	delete:      mysqlFiltered.Change(mysqlDelete + ` WHERE id IN (@locked) AND ` + mysqlUnindexed),
	afterDelete: keepIDs,
}

var mysqlFiltered = sqldb.Selection{
	Table: "waybill_incoming", Unindexed: mysqlUnindexed, UnknownWriters: true,
	Find: `SELECT id` + mysqlSelected, Condition: mysqlIsSelected,
}

const (
	mysqlByRetry   = ` FROM waybill_incoming FORCE INDEX (by_retry) WHERE `
	mysqlDelete    = `DELETE waybill_incoming FROM waybill_incoming FORCE INDEX (PRIMARY)`
	mysqlUnindexed = `length(name) >= 0`

	mysqlIsSelected = `(@failed = false OR retry_at IS NOT NULL)`
	mysqlSelected   = `
  FROM waybill_incoming
 WHERE @visible AND id > @after AND (@all_ids OR id IN (@ids)) AND ` + mysqlIsSelected + ` ORDER BY id LIMIT @limit`

	mysqlSize = `(length(name) + length(payload) + COALESCE(length(headers), 0)
       + COALESCE(length(dedupe_key), 0) + COALESCE(length(correlation_id), 0))`
)

// mysqlBatch selects a batch of the rows for which a condition holds. One SELECT … SKIP LOCKED would change the order,
// because it has no snapshot: it could skip a row of an open transaction, and then read the next one after the commit.
// Texts travel as bytes, so that the character set of the relay's connection does not matter.
// A row without a dedupe key must not search the events, because MariaDB would read all that have none.
func mysqlBatch(condition, order string) sqldb.Operation {
	bytes := func(column string) string {
		return `IF(` + mysqlSize + ` <= @largest, CAST(` + column + ` AS BINARY), NULL), `
	}
	return sqldb.Selection{
		Table: "waybill_incoming", Unindexed: mysqlUnindexed, UnknownWriters: true,
		Find: `
SELECT id FROM (
       SELECT id, size, sum(size) OVER (ORDER BY ` + order + `) AS total FROM (
              SELECT id, retry_at, ` + mysqlSize + ` AS size` + mysqlByRetry + condition + `
                 AND @visible AND (id IN (@except)) IS NOT TRUE ORDER BY ` + order + ` LIMIT @limit) AS candidates) AS sized
 WHERE total - size < @bytes`,
		Condition: condition,
	}.Read(`id, ` + bytes(`name`) + bytes(`payload`) + `version, ` + bytes(`headers`) + bytes(`dedupe_key`) +
		bytes(`correlation_id`) + `
       IF(length(occurred_at) > 0, CAST(occurred_at AS BINARY), CAST(inserted_at * 0.000001 AS BINARY)),
       CAST(due_at AS BINARY), CAST(inserted_at * 0.000001 AS BINARY),
       CASE WHEN length(dedupe_key) BETWEEN 1 AND 255 THEN (
       SELECT 1 FROM waybill_event AS e FORCE INDEX (by_dedupe_key)
        WHERE e.dedupe_key = CAST(waybill_incoming.dedupe_key AS BINARY)
          AND e.name = CAST(waybill_incoming.name AS BINARY) LIMIT 1) END IS NOT NULL, ` + mysqlSize)
}
