package schedule

const (
	sqliteKeyPage = ` key > @after ORDER BY key LIMIT @limit`

	sqliteSomeFailing = ` FROM (SELECT *` + sqliteFailing + ` LIMIT @counted)`
	sqliteSomeDue     = ` FROM (SELECT *` + sqliteByTry + ` AND try_at <= @until LIMIT @counted)`
)

var listSQLite = listStatements{
	all: `SELECT key` + keyColumns + sqliteKeys + ` AND` + sqliteKeyPage,
	failing: filterStatements{
		candidates: `SELECT count(*)` + sqliteSomeFailing,
		sorted:     `SELECT key` + keyColumns + sqliteSomeFailing + ` WHERE` + sqliteKeyPage,
	},
	overdue: filterStatements{
		candidates: `SELECT count(*)` + sqliteSomeDue,
		sorted:     `SELECT key` + keyColumns + sqliteSomeDue + ` WHERE error IS NULL AND` + sqliteKeyPage,
	},
	lastFired: `SELECT max(fired_for) FROM (SELECT fired_for` + sqliteKeys + ` ORDER BY key LIMIT @counted)`,
}

// SQLiteLists returns the statements by name, for the test of their plans.
func SQLiteLists() map[string]string {
	return map[string]string{
		"all": listSQLite.all, "last": listSQLite.lastFired,
		"count failing": listSQLite.failing.candidates, "failing": listSQLite.failing.sorted,
		"count overdue": listSQLite.overdue.candidates, "overdue": listSQLite.overdue.sorted,
	}
}
