-- The tables for incoming rows, subscriptions and missed events. This step changes no other table.

-- Any program fires an event by inserting a row. A relay fires the row and deletes it, in one transaction.
-- The table is not STRICT, because a wrong value must not fail the producer's transaction.
CREATE TABLE IF NOT EXISTS waybill_incoming (
    id             INTEGER PRIMARY KEY AUTOINCREMENT, -- rows are fired in this order
    name           TEXT NOT NULL,
    payload        TEXT NOT NULL, -- JSON
    version        INTEGER,
    headers        TEXT,          -- a JSON object of strings
    dedupe_key     TEXT,
    correlation_id TEXT,
    occurred_at    TEXT,          -- ISO 8601 (UTC unless it has an offset), or seconds since 1970
    -- Producers do not set the columns below.
    inserted_at    INTEGER NOT NULL DEFAULT (CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER) * 1000),
    error          TEXT,          -- why the row could not be fired
    retry_at       INTEGER        -- null unless the row has failed
);
CREATE INDEX IF NOT EXISTS waybill_incoming_retry ON waybill_incoming (retry_at); -- waiting rows first, by id

-- One row for each receiver that subscribes. Fire keeps the rows in memory, and compares only the sum of the revisions.
CREATE TABLE IF NOT EXISTS waybill_subscription (
    receiver  TEXT    PRIMARY KEY,
    revision  INTEGER NOT NULL, -- a new random number after each change
    lane      TEXT    NOT NULL,
    events    TEXT    NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     INTEGER NOT NULL,
    served_at INTEGER NOT NULL,
    ended     INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- How far relays have checked the events for a receiver. It has a row for each name or pattern that it declares.
CREATE TABLE IF NOT EXISTS waybill_watch (
    receiver   TEXT    NOT NULL,
    kind       TEXT    NOT NULL, -- what the check looks for: missed or unordered
    event      TEXT    NOT NULL,
    names      TEXT    NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id INTEGER NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) STRICT, WITHOUT ROWID;

-- One row for each event that gave a receiver no delivery, or one without its key. It outlasts the event.
CREATE TABLE IF NOT EXISTS waybill_missed (
    receiver    TEXT    NOT NULL,
    kind        TEXT    NOT NULL,
    event_id    INTEGER NOT NULL,
    event       TEXT    NOT NULL,
    recorded_at INTEGER NOT NULL,
    confirmed   INTEGER NOT NULL, -- 0: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_missed_unconfirmed ON waybill_missed (receiver) WHERE NOT confirmed;

INSERT INTO waybill_schema SELECT 6 EXCEPT SELECT version FROM waybill_schema;
