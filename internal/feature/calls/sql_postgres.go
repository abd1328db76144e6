package calls

import "github.com/waybill-go/waybill/internal/storage/sqldb"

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
	// Without the claim and the arrays of an ack, one key of examples/kafka publishes about 40 % more.
	succeed: sqldb.Plain(`
WITH settled AS (
    DELETE FROM waybill.delivery WHERE id = ANY(@rows::bigint[]) AND ` + stillFollows + ` RETURNING *
)
INSERT INTO waybill.history (delivery_id, event_id, receiver, target, target_digest, outcome, attempts, starts,
       max_attempts, due_at, claimed_by, claimed_at, ended_at, answer, error, unique_key_1, unique_key_2)
SELECT id, event_id, receiver, target, target_digest, 'succeeded', attempts + 1, starts + 1,
       max_attempts, due_at, @worker::text, @claimed_at, clock_timestamp(), '', '', unique_key_1, unique_key_2
  FROM settled
RETURNING delivery_id`),
}
