package declared

const postgresInsert = `
INSERT INTO waybill.declaration (kind, name, service, value, declared_at)
VALUES (@kind::text, @name::text, @service::text, @value::text, now())
    ON CONFLICT (kind, name) DO `

var postgres = statements{
	ofKind: `SELECT name, service, value, declared_at FROM waybill.declaration WHERE kind = @kind::text ORDER BY name COLLATE "C"`,
	all:    `SELECT kind, name, service, value, declared_at FROM waybill.declaration ORDER BY name COLLATE "C"`,
	add:    postgresInsert + `NOTHING`,
	set:    postgresInsert + `UPDATE SET service = excluded.service, value = excluded.value, declared_at = excluded.declared_at`,
	update: `
UPDATE waybill.declaration SET value = @value::text, declared_at = now()
 WHERE kind = @kind::text AND name = @name::text AND service = @service::text AND value = @old::text`,
}
