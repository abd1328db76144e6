package removal

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// statements are the texts for one database.
type statements struct {
	// These return up to @limit rows.
	pending    string // returns a row for those of @receiver
	claimed    string // returns their claims
	eventNames string // of the events after @after

	// twins returns those among the pending rows that have no target, and whose event has a row of one of the @names. Unless
	// @yields, that doesn't count a placeholder without a target.
	twins string

	drop string // deletes the pending rows with the @ids
}

// statementsFor takes what precedes the name of a table, the casts of parameters, and the conditions for lists.
func statementsFor(prefix, text, bigint, inIDs, inNames string) *statements {
	isTwin := func(table string) string {
		return `(SELECT 1 FROM ` + prefix + table + ` WHERE event_id = d.event_id AND receiver ` + inNames + `
           AND (@yields OR target <> '' OR receiver NOT LIKE '` + stored.PlaceholderPrefix + `%') LIMIT 1) IS NOT NULL`
	}
	ofReceiver, limit := ` FROM `+prefix+`delivery WHERE receiver = @receiver`+text, ` LIMIT @limit`+bigint
	return &statements{
		pending:    `SELECT id, event_id, due_at` + ofReceiver + ` AND status = 'pending' ORDER BY available_at, id` + limit,
		claimed:    `SELECT id, claimed_by, claimed_at` + ofReceiver + ` AND status = 'claimed'` + limit,
		eventNames: `SELECT name FROM ` + prefix + `event WHERE id > @after` + bigint + ` ORDER BY id` + limit,
		twins: `
SELECT id FROM (SELECT id, event_id, target` + ofReceiver + ` AND status = 'pending' ORDER BY available_at, id` + limit + `) AS d
 WHERE target = '' AND (` + isTwin(`delivery`) + ` OR ` + isTwin(`history`) + `)`,
		drop: `DELETE FROM ` + prefix + `delivery WHERE id ` + inIDs + ` AND status = 'pending'`,
	}
}

var feature = sqldb.NewFeature("removals",
	statementsFor("waybill.", `::text`, `::bigint`, `= ANY(@ids::bigint[])`, `= ANY(@names::text[])`),
	statementsFor("waybill_", ``, ``, `IN (@ids)`, `IN (@names)`),
	statementsFor("waybill_", ``, ``, `IN (SELECT value FROM json_each(@ids))`, `IN (SELECT value FROM json_each(@names))`),
)
