package schedule

const sqliteSelect = `SELECT @now, ` + columns + `
  FROM (SELECT 1) LEFT JOIN waybill_schedule`

const sqliteSelectCommands = `
SELECT lane, receiver, until, by, reason, cause, since, @now FROM waybill_pause
 WHERE lane IN (SELECT value FROM json_each(@lanes))`

var sqlite = statements{
	all: sqliteSelect + ` ON true`,
	one: sqliteSelect + ` ON name = @name`,

	allCommands: sqliteSelectCommands,
	commands:    sqliteSelectCommands + ` AND receiver IN (SELECT value FROM json_each(@receivers))`,

	write: `
INSERT INTO waybill_schedule AS s (name, version, fired_for, spec, next_at, former_spec, former_next_at)
VALUES (@name, @version + 1, @fired_for, @spec, @next_at, @former_spec, @former_next_at)
    ON CONFLICT (name) DO UPDATE
   SET version = excluded.version, fired_for = excluded.fired_for, spec = excluded.spec, next_at = excluded.next_at,
       former_spec = excluded.former_spec, former_next_at = excluded.former_next_at
 WHERE s.version = @version
RETURNING true`,
	runWrite: limitAndWrite,
	writeCommand: `
INSERT OR REPLACE INTO waybill_pause (lane, receiver, until, by, reason, since, cause)
VALUES (@lane, @receiver, @until, @by, @reason, @since, @cause)`,

	delete: `DELETE FROM waybill_schedule WHERE name = @name`,
	deleteCommands: `
DELETE FROM waybill_pause
 WHERE lane IN (SELECT value FROM json_each(@lanes)) AND receiver IN (SELECT value FROM json_each(@receivers))`,
}
