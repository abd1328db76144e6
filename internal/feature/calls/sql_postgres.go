package calls

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.Postgres, postgres.statements()) }

var postgres = dialect{
	delivery: `waybill.delivery`, event: `waybill.event`, now: `now()`,
	// With available_at = @key, the planner could read the rows of all keys by the primary key.
	heldAfter: `(available_at, id) > (@key::timestamptz, @after::bigint) AND available_at <= @key::timestamptz
         ORDER BY available_at, id`,
	inRows:     `id = ANY(@rows::bigint[])`,
	eventBytes: `octet_length(payload::text) + COALESCE(octet_length(headers::text), 0)`,
	update: func(assignments, condition string, lock sqldb.RowLock) sqldb.Operation {
		rows := `id = ANY(@rows::bigint[]) AND ` + condition
		if lock == sqldb.SkipLocked {
			rows = `ctid = ANY(ARRAY(SELECT ctid FROM waybill.delivery WHERE ` + rows + ` FOR UPDATE SKIP LOCKED))`
		}
		return sqldb.Plain(`UPDATE waybill.delivery SET ` + assignments + ` WHERE ` + rows + ` RETURNING id`)
	},
}
