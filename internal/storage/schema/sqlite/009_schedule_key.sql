-- Tables for schedules with keys and for shared rates. This step changes no other table.

-- One row for each key of a schedule. It has no payload, because the program's function builds the event.
CREATE TABLE IF NOT EXISTS waybill_schedule_key (
    schedule   TEXT NOT NULL,
    key        TEXT NOT NULL,
    spec       TEXT NOT NULL,
    changed_at INTEGER, -- the spec has no times before this
    next_at    INTEGER, -- the first time that has not fired; it can belong to the previous spec
    try_at     INTEGER, -- next_at, or later after a failure
    fired_for  INTEGER, -- the latest time that has fired
    error      TEXT,    -- why next_at has not fired
    PRIMARY KEY (schedule, key)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_schedule_key_due ON waybill_schedule_key (schedule, try_at);
CREATE INDEX IF NOT EXISTS waybill_schedule_key_failing ON waybill_schedule_key (schedule, next_at) WHERE error IS NOT NULL;

-- The balance of a rate that several receivers share. A missing row has the whole burst.
CREATE TABLE IF NOT EXISTS waybill_shared_rate (
    name    TEXT    NOT NULL,
    held_at INTEGER NOT NULL, -- the key, as in flow_key; the first instant of the year 5000 for all keys together
    free    REAL    NOT NULL, -- runs that may start; negative while receivers have reserved later ones
    free_at INTEGER NOT NULL,
    full_at INTEGER NOT NULL, -- from then on, a prune can delete the row
    PRIMARY KEY (name, held_at)
) STRICT, WITHOUT ROWID;

INSERT INTO waybill_schema SELECT 11 EXCEPT SELECT version FROM waybill_schema;
