PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE waybill_event (
    id             INTEGER PRIMARY KEY AUTOINCREMENT,
    uid            TEXT    NOT NULL DEFAULT ( -- a UUID for idempotency keys: unique in all databases
        lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || substr(hex(randomblob(2)), 2) || '-' ||
              substr('89ab', 1 + (random() & 3), 1) || substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6)))),
    name           TEXT    NOT NULL,
    version        INTEGER NOT NULL,
    payload        TEXT,    -- JSON; null once the event's Keep is over
    headers        TEXT,    -- a JSON object of strings
    recorded_at    INTEGER NOT NULL,
    occurred_at    INTEGER,
    dedupe_key     TEXT,
    correlation_id TEXT,
    causation_id   INTEGER,
    suppressed     TEXT,
    keep_seconds   INTEGER
, not_before INTEGER) STRICT;
INSERT INTO waybill_event VALUES(1,'f2519438-5796-4c93-9e24-9f4180127267','order',2,'{"ID":1}','{"tenant":"ü"}',1798670999152793,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL);
INSERT INTO waybill_event VALUES(2,'61396165-9a4f-4838-9428-953ebd42aff9','order',2,'{"ID":1}',NULL,1798670999156109,NULL,NULL,'61396165-9a4f-4838-9428-953ebd42aff9',NULL,'import',NULL,NULL);
INSERT INTO waybill_event VALUES(3,'61ee2b2f-81af-4c8e-b34c-eb0023c6828e','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798670999165485,NULL,NULL,'checkout',1,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'d5209ee6-74a2-49c6-ae11-dccf967a0e6a','folder',1,'{"ID":1}',NULL,1798670999215868,NULL,NULL,'d5209ee6-74a2-49c6-ae11-dccf967a0e6a',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'ff4e24fc-f44a-4fc5-9c12-56c5769d3aa9','file',1,'{"ID":1}',NULL,1798670999222327,NULL,NULL,'d5209ee6-74a2-49c6-ae11-dccf967a0e6a',4,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(6,'9564234d-c41e-4013-8a8b-b3b57d5bbd33','parcel',1,'{"ID":1}',NULL,1798670999238487,NULL,NULL,'9564234d-c41e-4013-8a8b-b3b57d5bbd33',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(7,'fefee0b1-78a4-489e-83b5-2e2ad90857c8','parcel.failed',1,'{"receiver":"ship","delivery_id":20,"attempts":0,"error":"lost","event_id":6,"event_name":"parcel","event_version":1,"event_payload":{"ID":1}}',NULL,1798670999245654,NULL,NULL,'9564234d-c41e-4013-8a8b-b3b57d5bbd33',6,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(8,'a9629122-1542-4e8a-b301-98d144244751','label.failed',1,'{"receiver":"label","delivery_id":21,"attempts":0,"error":"lost","event_id":6,"event_name":"parcel","event_version":1,"event_payload":{"ID":1}}',NULL,1798670999251173,NULL,NULL,'9564234d-c41e-4013-8a8b-b3b57d5bbd33',6,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(9,'d3d7fc01-ded5-4065-b2a6-15517e6fefbd','row',1,'{"ID":1}',NULL,1798670999253840,NULL,NULL,'d3d7fc01-ded5-4065-b2a6-15517e6fefbd',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(10,'b0f194d6-fee7-4f5f-8de5-0280fdea99a9','row',1,'{"ID":1}',NULL,1798670999253840,NULL,NULL,'b0f194d6-fee7-4f5f-8de5-0280fdea99a9',NULL,NULL,NULL,NULL);
CREATE TABLE waybill_delivery (
    id               INTEGER PRIMARY KEY AUTOINCREMENT,
    event_id         INTEGER NOT NULL REFERENCES waybill_event ON DELETE RESTRICT,
    receiver         TEXT    NOT NULL,
    target           TEXT    NOT NULL DEFAULT '',
    target_digest    BLOB    NOT NULL,
    status           TEXT    NOT NULL DEFAULT 'pending' CHECK (status IN ('pending', 'claimed')),
    attempts         INTEGER NOT NULL DEFAULT 0,
    starts           INTEGER NOT NULL DEFAULT 0, -- starts - attempts: runs that ended without an outcome
    max_attempts     INTEGER NOT NULL,
    available_at     INTEGER NOT NULL, -- claims take the oldest first
    due_at           INTEGER NOT NULL,
    deferred_at      INTEGER, -- the first of the deferrals in a row
    claimed_by       TEXT    NOT NULL DEFAULT '',
    claimed_at       INTEGER, -- never repeats on a row, never set back to null
    lease_expires_at INTEGER, -- null while the row is pending
    enqueued_at      INTEGER, -- when a relay claimed it for the queue; null after a release
    taken_at         INTEGER, -- null while a claimed row waits in the queue
    last_error       TEXT    NOT NULL DEFAULT '',
    unique_key_1     TEXT,    -- unique while owed: a settled row has left this table
    unique_key_2     TEXT, cancelled_at INTEGER, may_finish INTEGER,
    UNIQUE (event_id, receiver, target_digest)
) STRICT;
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999152793,1798670999152793,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952270999152793,4952270999152793,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798670999152793,1798670999152793,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL,NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798670999152793,1798670999152793,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999152793,1798670999152793,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798670999152793,1798670999152793,NULL,'relay',1798670999159944,1798671000159944,1798670999159944,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798670999152793,1798670999152793,NULL,'worker',1798670999163115,1798671000163115,1798670999161970,1798670999163115,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999152793,1798670999152793,NULL,'relay',1798670999166607,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952270999169933,1798670999152793,NULL,'relay',1798670999168944,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798670999172756,1798670999152793,NULL,'worker',1798670999172099,NULL,1798670999171133,1798670999172099,'timeout',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4952270999177504,1798670999152793,NULL,'worker',1798670999176409,NULL,1798670999175533,1798670999176409,'503',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999180840,1798670999152793,1798670999180840,'worker',1798670999179911,NULL,1798670999178912,1798670999179911,'429',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,5,'copy','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999222327,1798670999222327,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,5,'audit','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999222327,1798670999222327,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(22,7,'refund','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999245654,1798670999245654,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(23,9,'import','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999253840,1798670999253840,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(24,10,'import','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798670999253840,1798670999253840,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL);
CREATE TABLE waybill_history (
    id            INTEGER PRIMARY KEY AUTOINCREMENT,
    delivery_id   INTEGER NOT NULL,
    event_id      INTEGER NOT NULL,
    receiver      TEXT    NOT NULL,
    target        TEXT    NOT NULL,
    target_digest BLOB    NOT NULL,
    outcome       TEXT    NOT NULL CHECK (outcome IN ('retry', 'deferred', 'succeeded', 'failed', 'cancelled')),
    attempts      INTEGER NOT NULL,
    starts        INTEGER NOT NULL,
    max_attempts  INTEGER NOT NULL,
    due_at        INTEGER NOT NULL,
    claimed_by    TEXT    NOT NULL,
    claimed_at    INTEGER,
    enqueued_at   INTEGER,
    taken_at      INTEGER,
    ended_at      INTEGER NOT NULL,
    answer        TEXT    NOT NULL DEFAULT '', -- what a destination said, as in "200 OK"
    error         TEXT    NOT NULL DEFAULT '',
    unique_key_1  TEXT,    -- a retry takes it again
    unique_key_2  TEXT,
    retried_at    INTEGER  -- when an operator retried the delivery, or cancelled a failed one
, failure_event TEXT, failure_unreceived INTEGER) STRICT;
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798670999152793,'worker',1798670999172099,1798670999171133,1798670999172099,1798670999172756,'ab192a52-15df-5bdd-ba70-85cc7ffcc8f0','timeout',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798670999152793,'worker',1798670999176409,1798670999175533,1798670999176409,1798670999177504,'2920415c-0b37-5e41-b345-6df31c460ed1','503',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798670999152793,'worker',1798670999179911,1798670999178912,1798670999179911,1798670999180840,'ed82cd4c-fbe7-5dcd-9cea-77b1b6db029c','429',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798670999152793,'worker',1798670999183552,1798670999182405,1798670999183552,1798670999184399,'db45bbbe-e82b-5857-ac6d-6832c63021aa','timeout',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798670999152793,'worker',1798670999186800,1798670999185880,1798670999186800,1798670999187707,'db45bbbe-e82b-5857-ac6d-6832c63021aa','no such customer',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798670999152793,'worker',1798670999190628,1798670999189601,1798670999190628,1798670999191479,'634530ce-70ff-5141-ad71-ef8fe768a6a6','',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798670999152793,'',NULL,NULL,NULL,1798670999192565,'','',NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798670999152793,'',NULL,NULL,NULL,1798670999196659,'','',NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,4,'open','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798670999215868,'worker',1798670999220865,1798670999219536,1798670999220865,1798670999225787,'','',NULL,NULL,NULL,NULL,0);
INSERT INTO waybill_history VALUES(10,20,6,'ship','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',0,0,20,1798670999238487,'relay',1798670999240977,1798670999240977,NULL,1798670999242348,'','lost',NULL,NULL,NULL,'parcel.failed',0);
INSERT INTO waybill_history VALUES(11,21,6,'label','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',0,0,20,1798670999238487,'relay',1798670999247651,1798670999247651,NULL,1798670999248802,'','lost; no receiver got the failure event: label.failed has no receiver in this program, and no subscriber',NULL,NULL,NULL,'label.failed',1);
CREATE TABLE waybill_tally (
    minute    INTEGER NOT NULL,
    receiver  TEXT    NOT NULL, -- empty: the whole database, with bytes only
    succeeded INTEGER NOT NULL DEFAULT 0,
    failed    INTEGER NOT NULL DEFAULT 0,
    retried   INTEGER NOT NULL DEFAULT 0,
    expired   INTEGER NOT NULL DEFAULT 0, -- messages that came after their lease had expired in the queue
    owed      INTEGER,     -- deliveries in this minute; null if no relay has counted them
    bytes     INTEGER,     -- size of the file
    PRIMARY KEY (minute, receiver)
) STRICT;
INSERT INTO waybill_tally VALUES(1798670940000000,'succeeded',1,0,0,0,NULL,NULL);
CREATE TABLE waybill_process (
    id           TEXT PRIMARY KEY, -- as claimed_by shows it
    kind         TEXT    NOT NULL CHECK (kind IN ('relay', 'worker')),
    version      TEXT    NOT NULL,
    started_at   INTEGER NOT NULL,
    seen_at      INTEGER NOT NULL,
    lanes        TEXT    NOT NULL, -- a JSON array, as receivers is
    receivers    TEXT    NOT NULL,
    slots        INTEGER NOT NULL DEFAULT 0,
    running      INTEGER NOT NULL DEFAULT 0,
    digest       TEXT    NOT NULL, -- of the declared receivers and their options
    queue        TEXT    -- JSON: what a relay knows about its queue
) STRICT;
INSERT INTO waybill_process VALUES('worker','worker','',1798670999203761,1798670999203761,'["default"]','["running"]',0,0,'','null');
CREATE TABLE waybill_pause (
    lane     TEXT    NOT NULL,
    receiver TEXT    NOT NULL DEFAULT '',
    until    INTEGER,
    by       TEXT    NOT NULL,
    reason   TEXT    NOT NULL,
    since    INTEGER NOT NULL,
    cause    TEXT    NOT NULL DEFAULT '', -- why a worker did it; empty for an operator
    PRIMARY KEY (lane, receiver)
) STRICT;
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798670999199498,'');
INSERT INTO waybill_pause VALUES('reports','',4952270999201491,'operator','audit',1798670999201491,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
INSERT INTO waybill_schema VALUES(7);
INSERT INTO waybill_schema VALUES(8);
INSERT INTO waybill_schema VALUES(9);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_flow_note (
    id       INTEGER PRIMARY KEY AUTOINCREMENT, -- relays of other processes watch it
    receiver TEXT    NOT NULL,
    held_at  INTEGER NOT NULL,
    noted_at INTEGER NOT NULL,
    first_id INTEGER, -- new held rows have at least this id
    until    INTEGER  -- a run has deferred the key
) STRICT;
CREATE TABLE waybill_schedule (
    name           TEXT    PRIMARY KEY,
    version        INTEGER NOT NULL, -- counts the writes; a write must match it
    fired_for      INTEGER,
    spec           TEXT    NOT NULL, -- of the process that started last
    next_at        INTEGER NOT NULL, -- its first time that has not fired
    former_spec    TEXT    NOT NULL, -- two releases can alternate
    former_next_at INTEGER
) STRICT;
CREATE TABLE waybill_subscription (
    receiver  TEXT    PRIMARY KEY,
    revision  INTEGER NOT NULL, -- a new random number after each change
    lane      TEXT    NOT NULL,
    events    TEXT    NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     INTEGER NOT NULL,
    served_at INTEGER NOT NULL,
    ended     INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_watch (
    receiver   TEXT    NOT NULL,
    kind       TEXT    NOT NULL, -- what the check looks for: missed or unordered
    event      TEXT    NOT NULL,
    names      TEXT    NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id INTEGER NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_missed (
    receiver    TEXT    NOT NULL,
    kind        TEXT    NOT NULL,
    event_id    INTEGER NOT NULL,
    event       TEXT    NOT NULL,
    recorded_at INTEGER NOT NULL,
    confirmed   INTEGER NOT NULL, -- 0: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id)
) STRICT, WITHOUT ROWID;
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
CREATE TABLE waybill_pruned_task (
    queue     TEXT    NOT NULL,
    event_uid TEXT    NOT NULL, -- the copy must have the same, because the id of a task can be used again
    task_id   BLOB    NOT NULL, -- it can contain NUL
    pruned_at INTEGER NOT NULL,
    PRIMARY KEY (queue, event_uid)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_batch (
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
, parent_id INTEGER, receivers TEXT) STRICT;
INSERT INTO waybill_batch VALUES(1,'','{"name":"exported","version":1,"payload":"","deliveries":[{"receiver":"send","max_attempts":20}]}','{"then":"exported","ordered":["that it runs Waybill 0.9.0 or later"]}',NULL,0,0,0,0,1798670999216820,NULL,NULL,NULL,NULL,'["open","waybill.plan.open"]');
INSERT INTO waybill_batch VALUES(2,'','{"name":"copied","version":1,"payload":"","correlation_id":"d5209ee6-74a2-49c6-ae11-dccf967a0e6a","causation_id":4,"deliveries":[{"receiver":"zip","max_attempts":20}]}','{"then":"copied","ordered":["that it runs Waybill 0.9.0 or later"]}',NULL,0,0,0,0,1798670999223677,NULL,NULL,NULL,1,'["copy","waybill.plan.copy"]');
INSERT INTO waybill_batch VALUES(3,'','{"name":"imported","version":1,"payload":"{\"ID\":1}","deliveries":[{"receiver":"report","max_attempts":20}]}','{"then":"imported"}',NULL,0,0,0,0,1798670999254666,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE waybill_batch_member (
    batch_id  INTEGER NOT NULL,
    event_id  INTEGER NOT NULL,
    counted   INTEGER NOT NULL DEFAULT 0, -- 1: the next three columns have the outcomes
    succeeded INTEGER NOT NULL DEFAULT 0,
    failed    INTEGER NOT NULL DEFAULT 0,
    cancelled INTEGER NOT NULL DEFAULT 0, receivers TEXT,
    PRIMARY KEY (batch_id, event_id)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_batch_member VALUES(1,4,0,0,0,0,NULL);
INSERT INTO waybill_batch_member VALUES(2,5,0,0,0,0,NULL);
INSERT INTO waybill_batch_member VALUES(3,9,0,0,0,0,NULL);
INSERT INTO waybill_batch_member VALUES(3,10,0,0,0,0,NULL);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',0);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',0);
INSERT INTO sqlite_sequence VALUES('waybill_event',10);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',24);
INSERT INTO sqlite_sequence VALUES('waybill_history',11);
INSERT INTO sqlite_sequence VALUES('waybill_batch',3);
CREATE UNIQUE INDEX waybill_event_dedupe_key ON waybill_event (dedupe_key) WHERE dedupe_key IS NOT NULL;
CREATE INDEX waybill_event_keep ON waybill_event (keep_seconds, id) WHERE keep_seconds IS NOT NULL AND payload IS NOT NULL;
CREATE INDEX waybill_event_causation ON waybill_event (causation_id) WHERE causation_id IS NOT NULL;
CREATE INDEX waybill_delivery_due ON waybill_delivery (receiver, available_at, id) WHERE status = 'pending';
CREATE INDEX waybill_delivery_retrying ON waybill_delivery (receiver, available_at) WHERE status = 'pending' AND last_error <> '';
CREATE INDEX waybill_delivery_claimed ON waybill_delivery (id) WHERE status = 'claimed';
CREATE UNIQUE INDEX waybill_delivery_unique_key_1 ON waybill_delivery (unique_key_1) WHERE unique_key_1 IS NOT NULL;
CREATE UNIQUE INDEX waybill_delivery_unique_key_2 ON waybill_delivery (unique_key_2) WHERE unique_key_2 IS NOT NULL;
CREATE TRIGGER waybill_event_owed BEFORE DELETE ON waybill_event
  WHEN EXISTS (SELECT * FROM waybill_delivery INDEXED BY sqlite_autoindex_waybill_delivery_1 WHERE event_id = old.id)
BEGIN SELECT RAISE(ABORT, 'the event has deliveries that are owed: cancel them first'); END;
CREATE INDEX waybill_history_delivery ON waybill_history (delivery_id);
CREATE INDEX waybill_history_event ON waybill_history (event_id);
CREATE INDEX waybill_history_failed ON waybill_history (delivery_id, receiver) WHERE outcome = 'failed' AND retried_at IS NULL;
CREATE INDEX waybill_tally_succeeded ON waybill_tally (receiver, minute) WHERE succeeded > 0;
CREATE INDEX waybill_flow_key_turn ON waybill_flow_key (receiver, turn_at) WHERE held_at > 95617584000000000;
CREATE INDEX waybill_flow_note_order ON waybill_flow_note (receiver, noted_at);
CREATE INDEX waybill_missed_unconfirmed ON waybill_missed (receiver) WHERE NOT confirmed;
CREATE INDEX waybill_incoming_retry ON waybill_incoming (retry_at);
CREATE INDEX waybill_incoming_next ON waybill_incoming (id)
 WHERE retry_at IS NULL OR error IS NULL AND due_at IS NOT NULL;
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
CREATE TRIGGER waybill_delivery_not_early AFTER UPDATE OF available_at ON waybill_delivery
  WHEN new.available_at = 95617584000000000 AND new.attempts = 0
   AND old.available_at = old.due_at AND old.available_at < new.available_at
BEGIN UPDATE waybill_delivery SET available_at = due_at WHERE id = new.id; END;
CREATE INDEX waybill_pruned_task_age ON waybill_pruned_task (pruned_at);
CREATE INDEX waybill_batch_ended ON waybill_batch (ended_at);
CREATE INDEX waybill_batch_member_uncounted ON waybill_batch_member (batch_id, event_id) WHERE NOT counted;
CREATE INDEX waybill_batch_member_event ON waybill_batch_member (event_id);
CREATE INDEX waybill_batch_parent ON waybill_batch (parent_id) WHERE parent_id IS NOT NULL;
COMMIT;
