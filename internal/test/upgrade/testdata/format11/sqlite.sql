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
, not_before INTEGER, service TEXT) STRICT;
INSERT INTO waybill_event VALUES(1,'2a1d8a65-b60b-4e80-b8d7-766edc0ed6aa','order',2,'{"ID":1}','{"tenant":"ü"}',1799042400000174,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL,'shop');
INSERT INTO waybill_event VALUES(2,'d9339bc3-8473-441d-9982-2fdf2c198087','order',2,'{"ID":1}',NULL,1799042400028215,NULL,NULL,'d9339bc3-8473-441d-9982-2fdf2c198087',NULL,'import',NULL,NULL,'shop');
INSERT INTO waybill_event VALUES(3,'86cc4038-ee86-4fb1-8031-114e2c3a1a6f','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1799042400089242,NULL,NULL,'checkout',1,NULL,NULL,NULL,'shop');
INSERT INTO waybill_event VALUES(4,'6bfa47c6-1afd-49f2-998a-79a57408ce1f','invoice',1,'{"Key":"Müller","N":1}',NULL,1799042400000081,NULL,NULL,'6bfa47c6-1afd-49f2-998a-79a57408ce1f',NULL,NULL,315360000,NULL,'billing');
INSERT INTO waybill_event VALUES(5,'636abc3a-5d60-4d0a-8685-eaec3a18d892','invoice',1,'{"Key":"Müller","N":2}',NULL,1799042400000081,NULL,NULL,'636abc3a-5d60-4d0a-8685-eaec3a18d892',NULL,NULL,315360000,NULL,'billing');
INSERT INTO waybill_event VALUES(6,'0fcee017-5640-4b5e-9e66-a5ce79cc64f2','paid',1,'{"Key":"billing","N":1}',NULL,1799042400010980,NULL,'paid-1','0fcee017-5640-4b5e-9e66-a5ce79cc64f2',NULL,NULL,NULL,NULL,'billing');
INSERT INTO waybill_event VALUES(7,'3eb6aceb-386f-4077-9c33-55744828f348','paid',1,'{"Key":"crm","N":1}',NULL,1799042400841337,NULL,'waybill:paid-1@crm','3eb6aceb-386f-4077-9c33-55744828f348',NULL,NULL,NULL,NULL,'crm');
INSERT INTO waybill_event VALUES(8,'fff16190-779c-4da0-b54e-9789db13e021','waybill.action',1,'{"action":"hand-over","by":"operator","reason":"renamed","filter":{"from":"billing","to":"accounts"}}',NULL,1799042400123568,NULL,NULL,'fff16190-779c-4da0-b54e-9789db13e021',NULL,NULL,NULL,NULL,'billing');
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000174,1799042400000174,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952642400000174,4952642400000174,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1799042400000174,1799042400000174,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1799042400000174,1799042400000174,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000174,1799042400000174,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1799042400000174,1799042400000174,NULL,'relay',1799042400032419,1799042401032419,1799042400032419,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1799042400000174,1799042400000174,NULL,'worker',1799042400075244,1799042401075244,1799042400054243,1799042400075244,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000174,1799042400000174,NULL,'relay',1799042400099177,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952642400117559,1799042400000174,NULL,'relay',1799042400116536,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1799042400148935,1799042400000174,NULL,'worker',1799042400138015,NULL,1799042400127897,1799042400138015,'timeout',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4952642400215708,1799042400000174,NULL,'worker',1799042400200829,NULL,1799042400169662,1799042400200829,'503',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400298993,1799042400000174,1799042400298993,'worker',1799042400282099,NULL,1799042400238925,1799042400282099,'429',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(17,4,'waybill.plan.trail','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400000081,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,4,'waybill.plan.ledger','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400000081,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,5,'waybill.plan.trail','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400000081,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(20,5,'waybill.plan.ledger','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400000081,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(21,6,'waybill.plan.receipt','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400010980,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(22,7,'waybill.plan.receipt@crm','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042400841337,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000174,'worker',1799042400138015,1799042400127897,1799042400138015,1799042400148935,'1a60ed77-949f-5928-8ddb-062fd64c827f','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000174,'worker',1799042400200829,1799042400169662,1799042400200829,1799042400215708,'7b761a11-9a31-597f-8c30-03aa5c11450d','503',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1799042400000174,'worker',1799042400282099,1799042400238925,1799042400282099,1799042400298993,'4b9a3d47-dc67-56fb-bd57-37945e2fc89c','429',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000174,'worker',1799042400309214,1799042400304380,1799042400309214,1799042400317471,'5cb70b6b-adc7-5c01-a8e0-d7dfeef57d0e','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1799042400000174,'worker',1799042400345475,1799042400338445,1799042400345475,1799042400372125,'5cb70b6b-adc7-5c01-a8e0-d7dfeef57d0e','no such customer',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799042400000174,'worker',1799042400404965,1799042400385278,1799042400404965,1799042400435681,'0c5a2db6-98cd-59b9-a0c6-8ae0443e1063','',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042400000174,'',NULL,NULL,NULL,1799042400439526,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042400000174,'',NULL,NULL,NULL,1799042400450366,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1799042400000000,'succeeded',1,0,0,0,NULL,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'',0,0,0,0,NULL,233472,0,0,0,8);
INSERT INTO waybill_tally VALUES(1799042400000000,'backoff',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'deferred',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'delayed',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'paused',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'pending',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'queued',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'released',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'retrying',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'running',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'scheduled',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'targets',0,0,0,0,2,NULL,0,0,0,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1799042400464892,1799042400464892,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1799042400459297,'');
INSERT INTO waybill_pause VALUES('reports','',4952642400462491,'operator','audit',1799042400462491,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
INSERT INTO waybill_schema VALUES(7);
INSERT INTO waybill_schema VALUES(8);
INSERT INTO waybill_schema VALUES(9);
INSERT INTO waybill_schema VALUES(10);
INSERT INTO waybill_schema VALUES(11);
INSERT INTO waybill_schema VALUES(12);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow VALUES('ledger','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400260351,1799042400260351);
INSERT INTO waybill_flow VALUES('trail','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400158062,1799042400158062);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('ledger',95617584000000000,1799042400318326,1799042400318326,'','{"changed_at":"2027-01-04T06:00:00.260351Z","blocks":true}');
INSERT INTO waybill_flow_key VALUES('trail',95617584000000000,1799042400175116,1799042400175116,'','{"changed_at":"2027-01-04T06:00:00.158062Z","blocks":true}');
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
INSERT INTO waybill_schedule VALUES('closing',1,NULL,'@yearly',1830297600000000,'',NULL);
CREATE TABLE waybill_subscription (
    receiver  TEXT    PRIMARY KEY,
    revision  INTEGER NOT NULL, -- a new random number after each change
    lane      TEXT    NOT NULL,
    events    TEXT    NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     INTEGER NOT NULL,
    served_at INTEGER NOT NULL,
    ended     INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_subscription VALUES('trail',1097409029,'default','{"invoice":"0001-01-01T00:00:00Z"}',1799042400090419,1799042400090419,0);
INSERT INTO waybill_subscription VALUES('waybill:declarations',1433479916,'','{}',1799042400080433,1799042400080433,1);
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
CREATE TABLE waybill_shared_rate (
    name    TEXT    NOT NULL,
    held_at INTEGER NOT NULL, -- the key, as in flow_key; the first instant of the year 5000 for all keys together
    free    REAL    NOT NULL, -- runs that may start; negative while receivers have reserved later ones
    free_at INTEGER NOT NULL,
    full_at INTEGER NOT NULL, -- from then on, a prune can delete the row
    PRIMARY KEY (name, held_at)
) STRICT, WITHOUT ROWID;
CREATE TABLE waybill_declaration (
    kind        TEXT    NOT NULL,
    name        TEXT    NOT NULL,
    service     TEXT    NOT NULL, -- that has declared it
    value       TEXT    NOT NULL, -- its meaning depends on the kind
    declared_at INTEGER NOT NULL,
    PRIMARY KEY (kind, name)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_declaration VALUES('checked_upgrade','','','true',1799042400344958);
INSERT INTO waybill_declaration VALUES('keep','billing','billing','9600h0m0s',1799042400787019);
INSERT INTO waybill_declaration VALUES('receiver','ledger','billing','{"lane":"default","events":{"invoice":"0001-01-01T00:00:00Z"},"keyed":true,"ordered":true,"added":"2027-01-05T22:07:46.179111427Z"}',1799042400115156);
INSERT INTO waybill_declaration VALUES('receiver','receipt','billing','{"lane":"default","events":{"paid":"0001-01-01T00:00:00Z"},"added":"2027-01-05T22:07:46.179144076Z"}',1799042400115156);
INSERT INTO waybill_declaration VALUES('receiver','receipt@crm','crm','{"lane":"default","events":{"paid":"0001-01-01T00:00:00Z"},"parked":true,"added":"2027-01-05T22:07:46.443413375Z"}',1799042400299414);
INSERT INTO waybill_declaration VALUES('receiver','trail','audit','{"lane":"default","keyed":true,"ordered":true,"subscribes":true,"added":"2027-01-05T22:07:46.602536678Z"}',1799042400084335);
INSERT INTO waybill_declaration VALUES('renamed','accounts','accounts','billing',1799042400080433);
INSERT INTO waybill_declaration VALUES('retention','invoice@billing','billing','{"keep":315360000000000000}',1799042400108863);
INSERT INTO waybill_declaration VALUES('schedule','closing','billing','',1799042400138354);
INSERT INTO waybill_declaration VALUES('service','audit','audit','',1799042400173129);
INSERT INTO waybill_declaration VALUES('service','billing','billing','',1799042400297313);
INSERT INTO waybill_declaration VALUES('service','crm','crm','',1799042400339176);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',0);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',0);
INSERT INTO sqlite_sequence VALUES('waybill_event',8);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',22);
INSERT INTO sqlite_sequence VALUES('waybill_history',8);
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
