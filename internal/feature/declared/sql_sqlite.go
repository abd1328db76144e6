package declared

const sqliteInto = ` INTO waybill_declaration (kind, name, service, value, declared_at) VALUES (@kind, @name, @service, @value, @now)`

var sqlite = statements{
	ofKind: `SELECT name, service, value, declared_at FROM waybill_declaration WHERE kind = @kind ORDER BY name`,
	all:    `SELECT kind, name, service, value, declared_at FROM waybill_declaration ORDER BY name`,
	add:    `INSERT OR IGNORE` + sqliteInto,
	set:    `INSERT OR REPLACE` + sqliteInto,
	update: `
UPDATE waybill_declaration SET value = @value, declared_at = @now
 WHERE kind = @kind AND name = @name AND service = @service AND value = @old`,
}
