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
INSERT INTO waybill_event VALUES(1,'e50d0172-1ab7-4752-82b0-762e3b5786a5','order',2,'{"ID":1}','{"tenant":"ü"}',1799028235668524,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL);
INSERT INTO waybill_event VALUES(2,'b1af2f9b-21d9-4fa6-ba6e-c9f8714e4803','order',2,'{"ID":1}',NULL,1799028235671033,NULL,NULL,'b1af2f9b-21d9-4fa6-ba6e-c9f8714e4803',NULL,'import',NULL,NULL);
INSERT INTO waybill_event VALUES(3,'22d4183c-a224-40f6-a2d5-98ce78dbeef2','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1799028235676769,NULL,NULL,'checkout',1,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'dcdc8d96-879e-407f-9166-ba6dfba71503','scan.due',1,'{}',NULL,1799028235735933,1799042400000000,NULL,'dcdc8d96-879e-407f-9166-ba6dfba71503',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'10517974-ec41-48f0-9cbc-bde921462e6b','contact',1,'{}',NULL,1799042400000073,NULL,NULL,'10517974-ec41-48f0-9cbc-bde921462e6b',NULL,NULL,NULL,NULL);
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
    unique_key_2     TEXT, cancelled_at INTEGER, may_finish INTEGER, deferred_as TEXT, snoozed_until INTEGER, leader_id INTEGER, leader_claimed_at INTEGER, call_limit INTEGER,
    UNIQUE (event_id, receiver, target_digest)
) STRICT;
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799028235668524,1799028235668524,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952628235668524,4952628235668524,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1799028235668524,1799028235668524,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1799028235668524,1799028235668524,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799028235668524,1799028235668524,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1799028235668524,1799028235668524,NULL,'relay',1799028235672719,1799028236672719,1799028235672719,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1799028235668524,1799028235668524,NULL,'worker',1799028235674747,1799028236674747,1799028235674222,1799028235674747,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799028235668524,1799028235668524,NULL,'relay',1799028235677816,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952628235680432,1799028235668524,NULL,'relay',1799028235679901,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1799028235682622,1799028235668524,NULL,'worker',1799028235682109,NULL,1799028235680999,1799028235682109,'timeout',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4952628235685785,1799028235668524,NULL,'worker',1799028235685285,NULL,1799028235684706,1799028235685285,'503',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799028235694970,1799028235668524,1799028235694970,'worker',1799028235691450,NULL,1799028235689050,1799028235691450,'429',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,5,'crm.update','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000073,1799042400000073,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
, failure_event TEXT, failure_unreceived INTEGER, has_expired INTEGER, deferred_as TEXT) STRICT;
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799028235668524,'worker',1799028235682109,1799028235680999,1799028235682109,1799028235682622,'013fe1a4-e7ca-5f59-959b-582d0829a115','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799028235668524,'worker',1799028235685285,1799028235684706,1799028235685285,1799028235685785,'c477e712-b3f7-5d90-9566-2ec43e6b6d3d','503',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1799028235668524,'worker',1799028235691450,1799028235689050,1799028235691450,1799028235694970,'f1dd765d-9b40-57d2-a417-fc07d70f278e','429',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799028235668524,'worker',1799028235699391,1799028235696015,1799028235699391,1799028235700443,'41c559e8-68d3-58f0-8575-8aaeae2ecbde','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1799028235668524,'worker',1799028235703757,1799028235702526,1799028235703757,1799028235704228,'41c559e8-68d3-58f0-8575-8aaeae2ecbde','no such customer',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799028235668524,'worker',1799028235706402,1799028235705953,1799028235706402,1799028235706850,'3570140e-b7f1-54b2-9ebc-c1cf43034b72','',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799028235668524,'',NULL,NULL,NULL,1799028235707494,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799028235668524,'',NULL,NULL,NULL,1799028235711381,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,5,'crm.import','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799042400000073,'worker',1799042400317759,1799042400315043,1799042400317759,1799042400321423,'','',NULL,NULL,NULL,NULL,0,0,NULL);
CREATE TABLE waybill_tally (
    minute    INTEGER NOT NULL,
    receiver  TEXT    NOT NULL, -- empty: the whole database, with bytes only
    succeeded INTEGER NOT NULL DEFAULT 0,
    failed    INTEGER NOT NULL DEFAULT 0,
    retried   INTEGER NOT NULL DEFAULT 0,
    expired   INTEGER NOT NULL DEFAULT 0, -- messages that came after their lease had expired in the queue
    owed      INTEGER,     -- deliveries in this minute; null if no relay has counted them
    bytes     INTEGER, expired_deliveries INTEGER NOT NULL DEFAULT 0, cancelled INTEGER NOT NULL DEFAULT 0, withdrawn INTEGER NOT NULL DEFAULT 0, history_id INTEGER,     -- size of the file
    PRIMARY KEY (minute, receiver)
) STRICT;
INSERT INTO waybill_tally VALUES(1799028180000000,'succeeded',1,0,0,0,NULL,NULL,0,0,0,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1799028235717959,1799028235717959,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1799028235713091,'');
INSERT INTO waybill_pause VALUES('reports','',4952628235715046,'operator','audit',1799028235715046,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
INSERT INTO waybill_schema VALUES(7);
INSERT INTO waybill_schema VALUES(8);
INSERT INTO waybill_schema VALUES(9);
INSERT INTO waybill_schema VALUES(10);
INSERT INTO waybill_schema VALUES(11);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow VALUES('crm.import','declared',95617584000000000,'{"limit":{"rate":0.0002777777777777778},"shared_rate":"crm"}',1799042400102911,1799042400102911);
INSERT INTO waybill_flow VALUES('crm.update','declared',95617584000000000,'{"limit":{"rate":0.0002777777777777778},"shared_rate":"crm"}',1799042400210723,1799042400210723);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('crm.import',95617584000000000,1799042400531691,1799042400531691,'rate','{"bucket":{"used":1,"at":"2027-01-04T06:00:00.315043Z"},"not_before":"2027-01-04T07:00:00.315043Z","changed_at":"2027-01-04T06:00:00.102911Z"}');
INSERT INTO waybill_flow_key VALUES('crm.update',95617584000000000,1799042400428042,1799042400428042,'rate','{"reserved":{"runs":1,"at":"2027-01-04T07:00:00.315043Z"},"not_before":"2027-01-04T07:00:00.315043Z","changed_at":"2027-01-04T06:00:00.210723Z"}');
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
CREATE TABLE waybill_batch_member (
    batch_id  INTEGER NOT NULL,
    event_id  INTEGER NOT NULL,
    counted   INTEGER NOT NULL DEFAULT 0, -- 1: the next three columns have the outcomes
    succeeded INTEGER NOT NULL DEFAULT 0,
    failed    INTEGER NOT NULL DEFAULT 0,
    cancelled INTEGER NOT NULL DEFAULT 0, receivers TEXT,
    PRIMARY KEY (batch_id, event_id)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_schedule_key (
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
INSERT INTO waybill_schedule_key VALUES('scan','Müller','CRON_TZ=Europe/Berlin 0 7 * * *',1799038800000000,1799128800000000,1799128800000000,1799042400000000,NULL);
INSERT INTO waybill_schedule_key VALUES('scan','changed','0 9 * * *',1799042401000000,1799042400000000,1799042400000000,NULL,NULL);
INSERT INTO waybill_schedule_key VALUES('scan','failing','0 6 * * *',1799038800000000,1799042400000000,1799042460000000,NULL,'context canceled');
CREATE TABLE waybill_shared_rate (
    name    TEXT    NOT NULL,
    held_at INTEGER NOT NULL, -- the key, as in flow_key; the first instant of the year 5000 for all keys together
    free    REAL    NOT NULL, -- runs that may start; negative while receivers have reserved later ones
    free_at INTEGER NOT NULL,
    full_at INTEGER NOT NULL, -- from then on, a prune can delete the row
    PRIMARY KEY (name, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_shared_rate VALUES('crm',95617584000000000,-0.99996861138888892828,1799042400428042,1799049600315043);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',1);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',0);
INSERT INTO sqlite_sequence VALUES('waybill_event',5);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',18);
INSERT INTO sqlite_sequence VALUES('waybill_history',9);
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
CREATE INDEX waybill_schedule_key_due ON waybill_schedule_key (schedule, try_at);
CREATE INDEX waybill_schedule_key_failing ON waybill_schedule_key (schedule, next_at) WHERE error IS NOT NULL;
COMMIT;
