-- The events that nobody has received, and the store's id. This step alters no existing table.
-- Each statement commits alone, and the last one marks the step as complete.

-- One row for each event that was fired without a receiver, or that one receiver has missed.
CREATE TABLE IF NOT EXISTS waybill_unmatched (
    event_id    BIGINT         NOT NULL,
    receiver    VARBINARY(300) NOT NULL DEFAULT '', -- that has missed the event; empty if it had none
    cause       VARBINARY(16)  NOT NULL DEFAULT '', -- why that receiver has missed it
    name        VARBINARY(255) NOT NULL,
    service     VARBINARY(100) NOT NULL,            -- that has fired it; empty for a row from SQL
    recorded_at BIGINT         NOT NULL,
    given_to    MEDIUMBLOB     NOT NULL,            -- the receivers that have got it so far, as a JSON array
    given_hash  BIGINT         NOT NULL DEFAULT 0,  -- stands for given_to in the index
    given_at    BIGINT,                             -- when its first receiver got it, not counting those for "*"
    PRIMARY KEY (event_id, receiver),
    KEY by_group (receiver, cause, name, service, given_hash, event_id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The names whose unmatched events never run by themselves.
CREATE TABLE IF NOT EXISTS waybill_old_name (
    name    VARBINARY(255) NOT NULL,
    service VARBINARY(100) NOT NULL,
    PRIMARY KEY (name, service)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- What earlier releases have found in table missed. Those events never run by themselves.
INSERT IGNORE INTO waybill_unmatched (event_id, receiver, cause, name, service, recorded_at, given_to)
SELECT event_id, receiver, CASE kind WHEN 'unmatched' THEN '' ELSE kind END, m.event,
       COALESCE((SELECT service FROM waybill_event WHERE id = m.event_id), ''), recorded_at, ''
  FROM waybill_missed AS m
 WHERE kind <> 'expected' AND (confirmed OR NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'receiver'))
   AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);
INSERT IGNORE INTO waybill_old_name (name, service)
SELECT DISTINCT name, service FROM waybill_unmatched WHERE receiver = '' AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);
INSERT IGNORE INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT DISTINCT 'dismissed_always', event, '', 'true', UNIX_TIMESTAMP() * 1000000 FROM waybill_missed WHERE kind = 'expected'
   AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);

-- A random id, from which the store's fingerprint is made.
INSERT INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT 'store_id', UUID(), '', '', UNIX_TIMESTAMP() * 1000000 FROM DUAL
 WHERE NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'store_id');

INSERT IGNORE INTO waybill_version VALUES (7);
