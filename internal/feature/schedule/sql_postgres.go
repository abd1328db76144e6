package schedule

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

const postgresSelect = `SELECT now(), ` + columns + `
  FROM (SELECT) AS one LEFT JOIN waybill.schedule`

const postgresSelectCommands = `
SELECT lane, receiver, until, by, reason, cause, since, now() FROM waybill.pause WHERE lane = ANY(@lanes::text[])`

var postgres = statements{
	all: postgresSelect + ` ON true`,
	one: postgresSelect + ` ON name = @name::text`,

	allCommands: postgresSelectCommands,
	commands:    postgresSelectCommands + ` AND receiver = ANY(@receivers::text[])`,

	write: `
INSERT INTO waybill.schedule AS s (name, version, fired_for, spec, next_at, former_spec, former_next_at)
VALUES (@name::text, @version::bigint + 1, @fired_for::timestamptz, @spec::text, @next_at::timestamptz,
        @former_spec::text, @former_next_at::timestamptz)
    ON CONFLICT (name) DO UPDATE
   SET version = excluded.version, fired_for = excluded.fired_for, spec = excluded.spec, next_at = excluded.next_at,
       former_spec = excluded.former_spec, former_next_at = excluded.former_next_at
 WHERE s.version = @version::bigint
RETURNING true`,
	writeCommand: `
INSERT INTO waybill.pause (lane, receiver, until, by, reason, since, cause)
VALUES (@lane::text, @receiver::text, @until::timestamptz, @by::text, @reason::text, @since::timestamptz, @cause::text)
    ON CONFLICT (lane, receiver) DO UPDATE
   SET until = excluded.until, by = excluded.by, reason = excluded.reason, since = excluded.since,
       cause = excluded.cause`,

	delete:         `DELETE FROM waybill.schedule WHERE name = @name::text`,
	deleteCommands: `DELETE FROM waybill.pause WHERE lane = ANY(@lanes::text[]) AND receiver = ANY(@receivers::text[])`,

	runWrite: func(ctx context.Context, db sqldb.Tables, write sqldb.Statement) error {
		return db.WriteAndLock(ctx, sqldb.Exec(`SELECT set_config('lock_timeout', '1s', true)`), write)
	},
}
