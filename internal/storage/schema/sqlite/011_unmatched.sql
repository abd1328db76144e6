-- The events that nobody has received, and the store's id. This step alters no existing table.

-- One row for each event that was fired without a receiver, or that one receiver has missed.
CREATE TABLE IF NOT EXISTS waybill_unmatched (
    event_id    INTEGER NOT NULL,
    receiver    TEXT    NOT NULL DEFAULT '', -- that has missed the event; empty if it had none
    cause       TEXT    NOT NULL DEFAULT '', -- why that receiver has missed it
    name        TEXT    NOT NULL,
    service     TEXT    NOT NULL,            -- that has fired it; empty for a row from SQL
    recorded_at INTEGER NOT NULL,
    given_to    TEXT    NOT NULL DEFAULT '', -- the receivers that have got it so far, as a JSON array
    given_hash  INTEGER NOT NULL DEFAULT 0,  -- stands for given_to in the index
    given_at    INTEGER,                     -- when its first receiver got it, not counting those for "*"
    PRIMARY KEY (event_id, receiver)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_unmatched_group ON waybill_unmatched (receiver, cause, name, service, given_hash, event_id);

-- The names whose unmatched events never run by themselves.
CREATE TABLE IF NOT EXISTS waybill_old_name (
    name    TEXT NOT NULL,
    service TEXT NOT NULL,
    PRIMARY KEY (name, service)
) STRICT, WITHOUT ROWID;

-- What earlier releases have found in table missed. Those events never run by themselves.
INSERT OR IGNORE INTO waybill_unmatched (event_id, receiver, cause, name, service, recorded_at)
SELECT event_id, receiver, CASE kind WHEN 'unmatched' THEN '' ELSE kind END, m.event,
       COALESCE((SELECT service FROM waybill_event WHERE id = m.event_id), ''), recorded_at
  FROM waybill_missed AS m
 WHERE kind <> 'expected' AND (confirmed OR NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'receiver'))
   AND NOT EXISTS (SELECT 1 FROM waybill_schema WHERE version = 13);
INSERT OR IGNORE INTO waybill_old_name (name, service)
SELECT DISTINCT name, service FROM waybill_unmatched WHERE receiver = '' AND NOT EXISTS (SELECT 1 FROM waybill_schema WHERE version = 13);
INSERT OR IGNORE INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT DISTINCT 'dismissed_always', event, '', 'true', unixepoch() * 1000000 FROM waybill_missed WHERE kind = 'expected'
   AND NOT EXISTS (SELECT 1 FROM waybill_schema WHERE version = 13);

-- A random id, from which the store's fingerprint is made.
INSERT INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT 'store_id', hex(randomblob(16)), '', '', unixepoch() * 1000000
 WHERE NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'store_id');

INSERT INTO waybill_schema SELECT 13 EXCEPT SELECT version FROM waybill_schema;
