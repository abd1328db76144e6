package schedule

const (
	postgresKeyPage = ` key > @after::text ORDER BY key LIMIT @limit::integer`

	postgresSomeFailing = ` FROM (SELECT *` + postgresKeys + ` AND error IS NOT NULL
 ORDER BY next_at LIMIT @counted::integer) AS failing`
	postgresSomeDue = ` FROM (SELECT *` + postgresKeys + ` AND try_at <= @until::timestamptz
 ORDER BY try_at LIMIT @counted::integer) AS due`
)

var listPostgres = listStatements{
	all: `SELECT key` + keyColumns + postgresKeys + ` AND` + postgresKeyPage,
	failing: filterStatements{
		candidates: `SELECT count(*)` + postgresSomeFailing,
		sorted:     `SELECT key` + keyColumns + postgresSomeFailing + ` WHERE` + postgresKeyPage,
	},
	overdue: filterStatements{
		candidates: `SELECT count(*)` + postgresSomeDue,
		sorted:     `SELECT key` + keyColumns + postgresSomeDue + ` WHERE error IS NULL AND` + postgresKeyPage,
	},
	lastFired: `SELECT max(fired_for) FROM (SELECT fired_for` + postgresKeys + ` ORDER BY key LIMIT @counted::integer) AS keys`,
}
