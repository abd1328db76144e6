package schedule

const (
	mysqlKeyPage = mysqlKey + ` > @after ORDER BY ` + mysqlKey + ` LIMIT @limit`

	mysqlSomeFailing = mysqlFailing + ` LIMIT @counted) AS failing`
	mysqlSomeDue     = mysqlByTry + ` AND try_at <= @until LIMIT @counted) AS due`
)

var listMySQL = listStatements{
	all: `SELECT ` + mysqlKey + keyColumns + mysqlKeys + ` AND ` + mysqlKeyPage,
	failing: filterStatements{
		candidates: `SELECT count(*) FROM (SELECT 1` + mysqlSomeFailing,
		sorted:     `SELECT ` + mysqlKey + keyColumns + ` FROM (SELECT *` + mysqlSomeFailing + ` WHERE ` + mysqlKeyPage,
	},
	overdue: filterStatements{
		candidates: `SELECT count(*) FROM (SELECT 1` + mysqlSomeDue,
		sorted:     `SELECT ` + mysqlKey + keyColumns + ` FROM (SELECT *` + mysqlSomeDue + ` WHERE error IS NULL AND ` + mysqlKeyPage,
	},
	lastFired: `SELECT max(fired_for) FROM (SELECT fired_for` + mysqlKeys + ` ORDER BY ` + mysqlKey + ` LIMIT @counted) AS some_keys`,
}
