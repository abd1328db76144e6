package declared

const mysqlInto = ` INTO waybill_declaration (kind, name, service, value, declared_at) VALUES (@kind, @name, @service, @value, @now)`

var mysql = statements{
	ofKind: `SELECT name, service, value, declared_at FROM waybill_declaration WHERE kind = @kind ORDER BY name`,
	all:    `SELECT kind, name, service, value, declared_at FROM waybill_declaration ORDER BY name`,
	add:    `INSERT IGNORE` + mysqlInto,
	set:    `INSERT` + mysqlInto + ` ON DUPLICATE KEY UPDATE service = @service, value = @value, declared_at = @now`,
	update: `
UPDATE waybill_declaration SET value = @value, declared_at = @now
 WHERE kind = @kind AND name = @name AND service = @service AND value = @old`,
}
