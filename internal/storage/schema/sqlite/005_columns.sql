-- Columns for cancelling a run and for the due time of an incoming row, and what ORMs need to insert such a row.
-- SQLite has no ADD COLUMN IF NOT EXISTS, so to repeat this step, leave out the columns that exist.

-- When an operator asked to cancel the run. Otherwise null.
ALTER TABLE waybill_delivery ADD COLUMN cancelled_at INTEGER;
-- The due_at of the event's incoming row, for the deliveries that a subscriber or a replay adds later.
-- It has another name, because due_at would be ambiguous in the joins of older releases.
ALTER TABLE waybill_event ADD COLUMN not_before INTEGER;
ALTER TABLE waybill_incoming ADD COLUMN due_at TEXT;

-- ORMs write NULL for a field without a value, and only a new table can replace that by the default of inserted_at.
-- The table keeps its sequence. It is not renamed, because that would change the application's triggers.
CREATE TABLE waybill_incoming_copy AS SELECT * FROM waybill_incoming;
UPDATE sqlite_sequence SET name = 'waybill_incoming_copy' WHERE name = 'waybill_incoming';
DROP TABLE waybill_incoming;
CREATE TABLE waybill_incoming (
    id             INTEGER PRIMARY KEY AUTOINCREMENT, -- rows are fired in this order
    name           TEXT NOT NULL,
    payload        TEXT NOT NULL, -- JSON
    version        INTEGER,
    headers        TEXT,          -- a JSON object of strings
    dedupe_key     TEXT,
    correlation_id TEXT,
    occurred_at    TEXT,          -- ISO 8601 (UTC unless it has an offset), or seconds since 1970
    -- Producers do not set the next three columns.
    inserted_at    INTEGER NOT NULL ON CONFLICT REPLACE
                   DEFAULT (CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER) * 1000),
    error          TEXT,          -- why the row could not be fired
    retry_at       INTEGER,       -- null unless the row has failed or has a due_at
    due_at         TEXT           -- a time like occurred_at
);
UPDATE sqlite_sequence SET name = 'waybill_incoming' WHERE name = 'waybill_incoming_copy';
INSERT INTO waybill_incoming
SELECT id, name, payload, version, headers, dedupe_key, correlation_id, occurred_at, inserted_at, error, retry_at, due_at
  FROM waybill_incoming_copy;
DROP TABLE waybill_incoming_copy;
CREATE INDEX waybill_incoming_retry ON waybill_incoming (retry_at);
CREATE INDEX waybill_incoming_next ON waybill_incoming (id)
 WHERE retry_at IS NULL OR error IS NULL AND due_at IS NOT NULL;

-- An older relay does not know due_at, but it tries no row before its retry_at. So retry_at is never before due_at.
-- Newer relays fire the row at once, unless it has an error, and make its deliveries wait.
-- A time that SQLite cannot read counts as the year 9999. The millisecond makes up for its rounding.
CREATE TRIGGER waybill_incoming_not_early AFTER UPDATE OF retry_at ON waybill_incoming WHEN new.due_at <> ''
BEGIN UPDATE waybill_incoming SET retry_at = due.at
        FROM (SELECT 1000 + CAST(1e6 * min(253370764800, COALESCE(CASE WHEN new.due_at GLOB '*[^0-9.]*'
                     THEN (julianday(new.due_at) - 2440587.5) * 86400
                     ELSE new.due_at + 0 END, 1e12)) AS INTEGER) AS at) AS due
       WHERE id = new.id AND COALESCE(retry_at, 0) < due.at; END;
CREATE TRIGGER waybill_incoming_due AFTER INSERT ON waybill_incoming WHEN new.due_at <> ''
BEGIN UPDATE waybill_incoming SET error = NULL, retry_at = NULL WHERE id = new.id; END;
CREATE TRIGGER waybill_incoming_moved AFTER UPDATE OF due_at ON waybill_incoming WHEN new.due_at IS NOT old.due_at
BEGIN UPDATE waybill_incoming SET error = NULL, retry_at = NULL WHERE id = new.id; END;

-- The placeholder of a subscriber's delivery waits for the due time too. An older relay would move it back to the
-- first instant of the year 5000 at its start, which makes it new, and then run it at once.
CREATE TRIGGER IF NOT EXISTS waybill_delivery_not_early AFTER UPDATE OF available_at ON waybill_delivery
  WHEN new.available_at = 95617584000000000 AND new.attempts = 0
   AND old.available_at = old.due_at AND old.available_at < new.available_at
BEGIN UPDATE waybill_delivery SET available_at = due_at WHERE id = new.id; END;

INSERT INTO waybill_schema SELECT 7 EXCEPT SELECT version FROM waybill_schema;
