-- The tables for order, limits and schedules. This step changes no other table.
--
-- A delivery that waits for the turn of its key is held. It is pending, and its available_at is a time
-- after the year 5000 that stands for the key. So index waybill_delivery_due has each key's rows in their order.
-- Column held_at is that time. 95617584000000000 is the first instant of the year 5000.

-- Declared rules, and the limits that operators have set.
CREATE TABLE IF NOT EXISTS waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;

-- One row for each key with deliveries. Only a claim writes it.
CREATE TABLE IF NOT EXISTS waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_flow_key_turn ON waybill_flow_key (receiver, turn_at) WHERE held_at > 95617584000000000;

-- A note makes the next claim look at a key. All programs insert notes, and only a claim deletes them.
CREATE TABLE IF NOT EXISTS waybill_flow_note (
    id       INTEGER PRIMARY KEY AUTOINCREMENT, -- relays of other processes watch it
    receiver TEXT    NOT NULL,
    held_at  INTEGER NOT NULL,
    noted_at INTEGER NOT NULL,
    first_id INTEGER, -- new held rows have at least this id
    until    INTEGER  -- a run has deferred the key
) STRICT;
CREATE INDEX IF NOT EXISTS waybill_flow_note_order ON waybill_flow_note (receiver, noted_at);

-- One row for each schedule. The transaction that fires a time also advances fired_for.
CREATE TABLE IF NOT EXISTS waybill_schedule (
    name           TEXT    PRIMARY KEY,
    version        INTEGER NOT NULL, -- counts the writes; a write must match it
    fired_for      INTEGER,
    spec           TEXT    NOT NULL, -- of the process that started last
    next_at        INTEGER NOT NULL, -- its first time that has not fired
    former_spec    TEXT    NOT NULL, -- two releases can alternate
    former_next_at INTEGER
) STRICT;

-- A copy of the older tables can have held rows without their keys.
INSERT INTO waybill_flow_note (receiver, held_at, noted_at, first_id)
SELECT receiver, available_at, 1, 0 FROM waybill_delivery
 WHERE status = 'pending' AND available_at > 95617584000000000 AND available_at < 167675178037927937 AND available_at > due_at
 GROUP BY 1, 2;

INSERT INTO waybill_schema SELECT 5 EXCEPT SELECT version FROM waybill_schema;
