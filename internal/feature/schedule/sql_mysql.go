package schedule

const mysqlSelect = `SELECT @now, ` + columns + `
  FROM (SELECT 1) AS one LEFT JOIN waybill_schedule`

const mysqlSelectCommands = `
SELECT lane, receiver, until, paused_by, reason, cause, since, @now FROM waybill_pause WHERE lane IN (@lanes)`

var mysql = statements{
	all: mysqlSelect + ` ON true`,
	one: mysqlSelect + ` ON name = @name`,

	allCommands: mysqlSelectCommands,
	commands:    mysqlSelectCommands + ` AND receiver IN (@receivers)`,

	// The INSERT locks an existing row for writing. INSERT IGNORE would share it, and two relays would deadlock.
	write: `
INSERT INTO waybill_schedule (name, version, spec, next_at, former_spec) VALUES (@name, @version, '', 0, '')
    ON DUPLICATE KEY UPDATE version = version;
UPDATE waybill_schedule
   SET version = @version + 1, fired_for = @fired_for, spec = @spec, next_at = @next_at,
       former_spec = @former_spec, former_next_at = @former_next_at
 WHERE name = @name AND version = @version;
SELECT true FROM DUAL WHERE ROW_COUNT() > 0`,
	runWrite: limitAndWrite,
	writeCommand: `
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause)
VALUES (@lane, @receiver, @until, @by, @reason, @since, @cause)
    ON DUPLICATE KEY UPDATE until = @until, paused_by = @by, reason = @reason, since = @since, cause = @cause`,

	delete:         `DELETE FROM waybill_schedule WHERE name = @name`,
	deleteCommands: `DELETE FROM waybill_pause WHERE lane IN (@lanes) AND receiver IN (@receivers)`,
}
