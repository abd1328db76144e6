package erasure

import (
	"fmt"
	"strconv"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database.
type statements struct {
	endOfStep func(table string) string // returns the last id of the step that follows @after, unless that is the last step
	// These two are for the rows after @after, up to @until. JSON can write a @value with an @escape.
	candidates func(table string, column Field) string // returns the id and the column if that may contain the value
	unsearched string

	// The others are for the events @ids.
	states                           string // returns the id, and whether it belongs in Left, Unfinished and Failed of a Survey
	failureEvents                    string
	names                            string // returns the id, the name and the service
	lock, eraseEvents, eraseAttempts sqldb.Operation
}

// dialect has the parts in which the databases differ.
type dialect struct {
	prefix, inIDs, bigint, text string
	asText, position            string // a format for a column, and the function that finds a text in it
	deliveries, history         string // these tables, with their indexes for an event
	isFailed                    string // a condition that doesn't select the index of failed deliveries

	lock, eraseEvents, eraseAttempts sqldb.Operation
}

const (
	// An error is replaced and not emptied, so that a failed attempt doesn't look as if it had no cause.
	hasError   = `error NOT IN ('', 'erased')`
	hasText    = `(` + hasError + ` OR ` + stored.AnswerMayQuote + `)`
	setAttempt = ` SET error = CASE WHEN ` + hasError + ` THEN 'erased' ELSE error END,
       answer = CASE WHEN ` + stored.AnswerMayQuote + ` THEN '' ELSE answer END`
	setEvent = ` SET payload = NULL, headers = NULL`
)

func statementsFor(d dialect) *statements {
	// With EXISTS, a planner could read a whole table first.
	exists := func(table, condition string) string {
		return `((SELECT 1 FROM ` + table + ` WHERE ` + condition + ` LIMIT 1) IS NOT NULL)`
	}
	events := ` FROM ` + d.prefix + `event AS e WHERE name <> '` + stored.ActionEvent + `' AND `
	isLeft := `(payload IS NOT NULL OR headers IS NOT NULL OR ` + exists(d.history, `event_id = e.id AND `+hasText) + `)`
	inStep := `id > @after` + d.bigint + ` AND id <= @until` + d.bigint
	return &statements{
		endOfStep: func(table string) string {
			return `SELECT id FROM ` + d.prefix + table + ` WHERE id > @after` + d.bigint + ` ORDER BY id LIMIT 1 OFFSET ` + strconv.Itoa(rowsPerStep-1)
		},
		candidates: func(table string, column Field) string {
			text := fmt.Sprintf(d.asText, column)
			contains := func(part string) string { return d.position + `(` + text + `, ` + part + d.text + `) > 0` }
			return `SELECT id, ` + text + ` FROM ` + d.prefix + table + ` WHERE ` + inStep + ` AND (` + contains(`@value`) + ` OR ` + contains(`@escape`) + `)`
		},
		unsearched: `SELECT count(*)` + events + inStep + ` AND payload IS NULL AND ` + isLeft,

		states: `SELECT id, ` + isLeft + `, ` + exists(d.deliveries, `event_id = e.id`) + `, ` + exists(d.history, `event_id = e.id AND `+d.isFailed) +
			events + `id ` + d.inIDs,
		failureEvents: `SELECT id` + events + `causation_id ` + d.inIDs + ` AND id > causation_id
   AND ` + exists(d.history, `event_id = e.causation_id AND failure_event = e.name`),
		names: `SELECT id, name, COALESCE(service, '')` + events + `id ` + d.inIDs,
		lock:  d.lock, eraseEvents: d.eraseEvents, eraseAttempts: d.eraseAttempts,
	}
}

const (
	postgresIDs = `= ANY(@ids::bigint[])`
	sqliteIDs   = `IN (SELECT value FROM json_each(@ids))`
)

var (
	mysqlEvents = sqldb.Selection{
		Table: "waybill_event", Unindexed: `version >= 0`, Condition: `true`, Lock: sqldb.AwaitLocked,
		Find: `SELECT id FROM waybill_event FORCE INDEX (PRIMARY) WHERE id IN (@ids) AND @visible`,
	}
	mysqlAttempts = sqldb.Selection{
		Table: "waybill_history", Unindexed: `max_attempts >= 0`, Condition: `true`, Lock: sqldb.AwaitLocked,
		Find: `SELECT id FROM waybill_history FORCE INDEX (by_event) WHERE event_id IN (@ids) AND ` + hasText + ` AND @visible`,
	}
)

var feature = sqldb.NewFeature("erasure",
	statementsFor(dialect{
		prefix: "waybill.", inIDs: postgresIDs, bigint: `::bigint`, text: `::text`, asText: `%s::text`, position: `strpos`,
		deliveries: `waybill.delivery`, history: `waybill.history`, isFailed: `outcome || '' = 'failed' AND retried_at IS NULL`,

		lock:          sqldb.Plain(`SELECT id FROM waybill.event WHERE id ` + postgresIDs + ` ORDER BY id FOR UPDATE`),
		eraseEvents:   sqldb.Plain(`UPDATE waybill.event` + setEvent + ` WHERE id ` + postgresIDs),
		eraseAttempts: sqldb.Plain(`UPDATE waybill.history` + setAttempt + ` WHERE event_id ` + postgresIDs + ` AND ` + hasText),
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: `IN (@ids)`, asText: `CAST(%s AS BINARY)`, position: `instr`,
		deliveries: `waybill_delivery FORCE INDEX (by_event)`, history: `waybill_history FORCE INDEX (by_event)`, isFailed: `is_failed = 1`,

		lock:          mysqlEvents.Read(`id`),
		eraseEvents:   mysqlEvents.Change(`UPDATE waybill_event FORCE INDEX (PRIMARY)` + setEvent + ` WHERE id IN (@locked) AND version >= 0`),
		eraseAttempts: mysqlAttempts.Change(`UPDATE waybill_history FORCE INDEX (PRIMARY)` + setAttempt + ` WHERE id IN (@locked) AND max_attempts >= 0`),
	}),
	statementsFor(dialect{
		prefix: "waybill_", inIDs: sqliteIDs, asText: `CAST(%s AS TEXT)`, position: `instr`,
		deliveries: `waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1`, history: `waybill_history INDEXED BY waybill_history_event`,
		isFailed: `outcome = 'failed' AND retried_at IS NULL`,

		lock:          sqldb.Plain(`SELECT id FROM waybill_event WHERE id ` + sqliteIDs), // the transaction excludes all other writers
		eraseEvents:   sqldb.Plain(`UPDATE waybill_event` + setEvent + ` WHERE id ` + sqliteIDs),
		eraseAttempts: sqldb.Plain(`UPDATE waybill_history INDEXED BY waybill_history_event` + setAttempt + ` WHERE event_id ` + sqliteIDs + ` AND ` + hasText),
	}),
)
