package removal

import "github.com/waybill-go/waybill/internal/storage/sqldb"

// statements are the texts for one database.
type statements struct {
	// These return up to @limit rows.
	pending    string // returns a row for those of @receiver
	claimed    string // returns their claims
	eventNames string // of the events after @after

	heldUp string // returns a HeldUp for the events @ids
}

// statementsFor takes what precedes the name of a table, the casts of parameters, and the condition for the ids.
func statementsFor(prefix, text, bigint, inIDs string) *statements {
	ofReceiver, limit := ` FROM `+prefix+`delivery WHERE receiver = @receiver`+text, ` LIMIT @limit`+bigint
	return &statements{
		pending:    `SELECT id, event_id, due_at` + ofReceiver + ` AND status = 'pending' ORDER BY available_at, id` + limit,
		claimed:    `SELECT id, claimed_by, claimed_at` + ofReceiver + ` AND status = 'claimed'` + limit,
		eventNames: `SELECT name FROM ` + prefix + `event WHERE id > @after` + bigint + ` ORDER BY id` + limit,
		heldUp: `
SELECT (SELECT count(DISTINCT batch_id) FROM ` + prefix + `batch_member WHERE event_id ` + inIDs + `),
       (SELECT count(keep_seconds) FROM ` + prefix + `event WHERE id ` + inIDs + `)`,
	}
}

var feature = sqldb.NewFeature("removals",
	statementsFor("waybill.", `::text`, `::bigint`, `= ANY(@ids::bigint[])`),
	statementsFor("waybill_", ``, ``, `IN (@ids)`),
	statementsFor("waybill_", ``, ``, `IN (SELECT value FROM json_each(@ids))`),
)
