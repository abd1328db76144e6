package schedule

// SQLiteLists lets a test that opens a store explain the statements.
var SQLiteLists = map[string]string{
	"all": listSQLite.all, "last": listSQLite.lastFired,
	"count failing": listSQLite.failing.candidates, "failing": listSQLite.failing.sorted,
	"count overdue": listSQLite.overdue.candidates, "overdue": listSQLite.overdue.sorted,
}
