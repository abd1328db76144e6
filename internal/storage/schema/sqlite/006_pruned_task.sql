-- The table of pruned Asynq tasks, and two tables for batches. This step changes no other table.

-- The proof that a prune has deleted the event of an Asynq task. The prune inserts the row in its own transaction.
-- An Outbox deletes the task's archived copy in Redis, and then the row. A later prune deletes rows that are left.
CREATE TABLE IF NOT EXISTS waybill_pruned_task (
    queue     TEXT    NOT NULL,
    event_uid TEXT    NOT NULL, -- the copy must have the same, because the id of a task can be used again
    task_id   BLOB    NOT NULL, -- it can contain NUL
    pruned_at INTEGER NOT NULL,
    PRIMARY KEY (queue, event_uid)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_pruned_task_age ON waybill_pruned_task (pruned_at);

-- The next two tables are reserved. The release that added this step neither reads nor writes them.

-- A group of events, and the event that follows when none of their deliveries is owed.
CREATE TABLE IF NOT EXISTS waybill_batch (
    id           INTEGER PRIMARY KEY AUTOINCREMENT,
    name         TEXT    NOT NULL DEFAULT '',
    next_event   TEXT,    -- JSON: the event that follows, with its planned deliveries; null once the batch has ended
    options      TEXT,    -- JSON: what the program has chosen
    state        TEXT,    -- JSON: what relays keep between two looks, such as an error
    members      INTEGER NOT NULL DEFAULT 0, -- this and the next three are totals of batch_member
    succeeded    INTEGER NOT NULL DEFAULT 0,
    failed       INTEGER NOT NULL DEFAULT 0,
    cancelled    INTEGER NOT NULL DEFAULT 0,
    created_at   INTEGER NOT NULL,
    cancelled_at INTEGER,
    ended_at     INTEGER, -- null while the batch is open
    fired_id     INTEGER  -- the event that has followed
) STRICT;
CREATE INDEX IF NOT EXISTS waybill_batch_ended ON waybill_batch (ended_at);

-- One row for each event of a batch. It has the outcomes of the event's deliveries, because it can outlast the event.
CREATE TABLE IF NOT EXISTS waybill_batch_member (
    batch_id  INTEGER NOT NULL,
    event_id  INTEGER NOT NULL,
    counted   INTEGER NOT NULL DEFAULT 0, -- 1: the next three columns have the outcomes
    succeeded INTEGER NOT NULL DEFAULT 0,
    failed    INTEGER NOT NULL DEFAULT 0,
    cancelled INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (batch_id, event_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS waybill_batch_member_uncounted ON waybill_batch_member (batch_id, event_id) WHERE NOT counted;
CREATE INDEX IF NOT EXISTS waybill_batch_member_event ON waybill_batch_member (event_id);

INSERT INTO waybill_schema SELECT 8 EXCEPT SELECT version FROM waybill_schema;
