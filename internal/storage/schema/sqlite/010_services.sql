-- What belongs to which service. This step rewrites no rows.
-- SQLite doesn't have ADD COLUMN IF NOT EXISTS, so to repeat this step, leave out the column if it exists.

-- One row for each fact that a service has declared, and that other programs have to follow.
CREATE TABLE IF NOT EXISTS waybill_declaration (
    kind        TEXT    NOT NULL,
    name        TEXT    NOT NULL,
    service     TEXT    NOT NULL, -- that has declared it
    value       TEXT    NOT NULL, -- its meaning depends on the kind
    declared_at INTEGER NOT NULL,
    PRIMARY KEY (kind, name)
) STRICT, WITHOUT ROWID;

-- The service that has fired the event. It is null for SQL, for an operator, and for release 0.14.0.
ALTER TABLE waybill_event ADD COLUMN service TEXT;

INSERT INTO waybill_schema SELECT 12 EXCEPT SELECT version FROM waybill_schema;
