-- What belongs to which service.
-- Each statement commits alone, and the last one marks the step as complete.

-- One row for each fact that a service has declared, and that other programs have to follow.
CREATE TABLE IF NOT EXISTS waybill_declaration (
    kind        VARBINARY(32)  NOT NULL,
    name        VARBINARY(512) NOT NULL,
    service     VARBINARY(100) NOT NULL, -- that has declared it
    value       BLOB           NOT NULL, -- its meaning depends on the kind
    declared_at BIGINT         NOT NULL,
    PRIMARY KEY (kind, name)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The service that has fired the event. It is null for SQL, for an operator, and for release 0.14.0.
-- The statement names its algorithm, so that the server returns an error rather than copying the table.
ALTER TABLE waybill_event ADD COLUMN service VARBINARY(100), ALGORITHM = INSTANT;

INSERT IGNORE INTO waybill_version VALUES (6);
