package unmatched

import (
	"strconv"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database. Most take the arguments of a Group, and return up to @limit of its events
// after @after, in order.
type statements struct {
	groups string // returns what scanGroup reads

	first    string
	planned  string // those among the first that don't have a placeholder
	repaired string // those that have been delivered since; @names are the receiver's, with those of its placeholders
	open     string // the others, until @until
	count    string // returns the number of those, how many are pruned, and their first time

	// These three are for the marks of the events @ids that still have the @hash.
	lock         string
	placeholders string // inserts one of the receiver @to for each
	noteGiven    string // sets @given_to and @given_hash, and with @counts the time

	noteRemoved string // adds rows of @receiver for the events @ids
	delete      string // the rows of @receiver for the events @ids
	makeOld     string // @name, @service
	ofEvents    string // returns a row for the events @ids
	marksOf     string // returns the event and given_to of the marks of the events @ids
	ofBatch     string // returns the marked members of a @batch
	isReported  string // is a condition for an event e

	// These are for the unmatched events in table missed: up to @limit of them, and those with the @ids.
	found, markFound, deleteFound string
}

// dialect has the parts in which the databases differ.
type dialect struct {
	prefix, now                  string
	text, bigint, time, boolean  string // casts
	inIDs, inNames               string
	byGroup, byEvent             string // the table unmatched as m, with an index
	deliveries, history          string // these tables, with their indexes for an event
	firstOfGroups                string // a table m with the first row of each group
	forUpdate, insert, ifMissing string
	deleteFrom                   string
	// A placeholder has this value as its available_at, and the columns and values that only some databases have.
	ownKey, digestColumn, digest string
}

var (
	inPostgres, inMySQL, inSQLite = statementsFor(postgres), statementsFor(mysql), statementsFor(sqlite)

	feature = sqldb.NewFeature("unmatched events", inPostgres, inMySQL, inSQLite)

	// These conditions hold for an event e while the status reports it.
	PostgresIsReported, MySQLIsReported, SQLiteIsReported = inPostgres.isReported, inMySQL.isReported, inSQLite.isReported
)

const groupColumns = `receiver, cause, name, service, given_hash`

func statementsFor(d dialect) *statements {
	ofGroup := ` FROM ` + d.byGroup + `
 WHERE receiver = @receiver` + d.text + ` AND cause = @cause` + d.text + ` AND name = @name` + d.text + `
   AND service = @service` + d.text + ` AND given_hash = @hash` + d.bigint + ` AND event_id > @after` + d.bigint
	limit := ` ORDER BY event_id LIMIT @limit` + d.bigint
	marks := `event_id ` + d.inIDs + ` AND receiver = '' AND given_hash = @hash` + d.bigint

	// With EXISTS, a planner could read a whole table first.
	has := func(table, condition string) string {
		return `((SELECT 1 FROM ` + table + ` WHERE event_id = m.event_id AND ` + condition + ` LIMIT 1) IS NOT NULL)`
	}
	hasEither := func(condition string) string {
		return `(` + has(d.deliveries, condition) + ` OR ` + has(d.history, condition) + `)`
	}
	// The prefix has 13 characters.
	const isPlaceholder = `substr(receiver, 1, 13) = '` + stored.PlaceholderPrefix + `'`
	isOpen := func(isReceivers string) string {
		return `CASE cause WHEN '' THEN NOT ` + hasEither(`NOT `+isPlaceholder) + `
       WHEN 'missed' THEN NOT ` + hasEither(isReceivers) + `
       WHEN 'removed' THEN ` + has(d.history, isReceivers+` AND outcome = 'cancelled' AND retried_at IS NULL`) + `
       ELSE true END`
	}
	isOpenForNames := isOpen(d.inNames)
	isReported := `given_hash = 0 AND ` + isOpen(`m.receiver IN (receiver, substr(receiver, 14))`)
	found := ` FROM ` + d.prefix + `missed WHERE receiver = '' AND kind = 'unmatched'`
	const canRun = `payload IS NOT NULL AND suppressed IS NULL`

	return &statements{
		groups: `
SELECT m.receiver, cause, name, service, given_to, recorded_at, given_at,
       (SELECT 1 FROM ` + d.prefix + `old_name AS o WHERE o.name = m.name AND o.service = m.service) IS NOT NULL, ` + d.now + `
  FROM ` + d.firstOfGroups,
		first: `SELECT event_id` + ofGroup + limit,
		planned: `
SELECT event_id FROM (SELECT event_id` + ofGroup + limit + `) AS m WHERE NOT ` + has(d.deliveries, isPlaceholder),
		repaired: `SELECT event_id` + ofGroup + ` AND NOT ` + isOpenForNames + limit,
		open: `SELECT event_id` + ofGroup + `
   AND recorded_at <= @until` + d.time + ` AND ` + isOpenForNames + limit,
		count: `
SELECT count(*), count(*) - count((SELECT 1 FROM ` + d.prefix + `event WHERE id = m.event_id AND ` + canRun + `)), min(recorded_at)
  FROM (SELECT event_id, recorded_at` + ofGroup + ` AND ` + isOpenForNames + limit + `) AS m`,

		lock: `SELECT event_id FROM ` + d.byEvent + ` WHERE ` + marks + ` ORDER BY event_id` + d.forUpdate,
		placeholders: `
INSERT INTO ` + d.prefix + `delivery (event_id, receiver, target, max_attempts, available_at, due_at` + d.digestColumn + `)
SELECT event_id, @to` + d.text + `, '', ` + strconv.Itoa(stored.PlaceholderAttempts) + `, ` + d.ownKey + `, recorded_at` + d.digest + `
  FROM ` + d.byEvent + ` WHERE ` + marks + `
   AND (SELECT 1 FROM ` + d.prefix + `event WHERE id = m.event_id AND ` + canRun + `) IS NOT NULL
   AND NOT ` + has(d.deliveries, `receiver = @to`+d.text) + `
 ORDER BY event_id`,
		noteGiven: `
UPDATE ` + d.byEvent + ` SET given_to = @given_to` + d.text + `, given_hash = @given_hash` + d.bigint + `,
       given_at = COALESCE(given_at, CASE WHEN @counts` + d.boolean + ` THEN ` + d.now + ` END)
 WHERE ` + marks,

		noteRemoved: d.insert + d.prefix + `unmatched (event_id, receiver, cause, name, service, recorded_at, given_to)
SELECT id, @receiver` + d.text + `, 'removed', name, COALESCE(service, ''), recorded_at, ''
  FROM ` + d.prefix + `event WHERE id ` + d.inIDs + d.ifMissing,
		delete:  d.deleteFrom + d.byEvent + ` WHERE event_id ` + d.inIDs + ` AND receiver = @receiver` + d.text,
		makeOld: d.insert + d.prefix + `old_name (name, service) VALUES (@name` + d.text + `, @service` + d.text + `)` + d.ifMissing,
		ofEvents: `
SELECT event_id, receiver, name, service, ` + isReported + `,
       (SELECT keep_seconds FROM ` + d.prefix + `event WHERE id = m.event_id) IS NOT NULL
  FROM ` + d.byEvent + ` WHERE event_id ` + d.inIDs,
		marksOf: `SELECT event_id, given_to FROM ` + d.byEvent + ` WHERE event_id ` + d.inIDs + ` AND receiver = ''`,
		ofBatch: `
SELECT event_id FROM ` + d.prefix + `batch_member AS b
 WHERE batch_id = @batch` + d.bigint + ` AND (SELECT 1 FROM ` + d.byEvent + ` WHERE event_id = b.event_id AND receiver = '') IS NOT NULL`,
		isReported: `((SELECT 1 FROM ` + d.byEvent + ` WHERE event_id = e.id AND ` + isReported + ` LIMIT 1) IS NOT NULL)`,

		found: `SELECT event_id` + found + limit,
		markFound: d.insert + d.prefix + `unmatched (event_id, name, service, recorded_at, given_to)
SELECT event_id, event, COALESCE((SELECT service FROM ` + d.prefix + `event WHERE id = event_id), ''), recorded_at, ''` +
			found + ` AND event_id ` + d.inIDs + d.ifMissing,
		deleteFound: `DELETE` + found + ` AND event_id ` + d.inIDs,
	}
}
