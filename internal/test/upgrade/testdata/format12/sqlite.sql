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
INSERT INTO waybill_event VALUES(1,'1e5b758b-abe0-41ef-8cef-302fa2ab7139','order',2,'{"ID":1}','{"tenant":"ü"}',1799042400000220,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL,'shop');
INSERT INTO waybill_event VALUES(2,'037fd3ef-9d84-4ccf-9d8f-94259e86db9d','order',2,'{"ID":1}',NULL,1799042400008234,NULL,NULL,'037fd3ef-9d84-4ccf-9d8f-94259e86db9d',NULL,'import',NULL,NULL,'shop');
INSERT INTO waybill_event VALUES(3,'fd3bdb58-70a1-4aaa-9aee-474fe965a206','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1799042400042551,NULL,NULL,'checkout',1,NULL,NULL,NULL,'shop');
INSERT INTO waybill_event VALUES(4,'9b6395ab-11f0-4794-9177-c4b38f2f3515','scanned',1,NULL,NULL,1799042400051382,NULL,NULL,'9b6395ab-11f0-4794-9177-c4b38f2f3515',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(5,'bca85a68-53ed-48dc-9c91-6841d71a5126','waybill.action',1,'{"action":"erase","by":"operator","reason":"asked for","filter":{"events":[4]},"events":1}',NULL,1799042400400172,NULL,NULL,'bca85a68-53ed-48dc-9c91-6841d71a5126',NULL,NULL,31536000,NULL,'post');
INSERT INTO waybill_event VALUES(6,'4e4f5cfd-f96b-421b-8b96-9e5428f0bcf9','arrived',1,'{"Key":"Müller","N":1}',NULL,1799042400452534,NULL,NULL,'4e4f5cfd-f96b-421b-8b96-9e5428f0bcf9',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(7,'0e885b1c-53b0-45f3-8158-22a9a37f5b0f','scanned',1,'{"Key":"Müller","N":1}',NULL,1799042440723436,NULL,NULL,'0e885b1c-53b0-45f3-8158-22a9a37f5b0f',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(8,'c8a4df98-89d9-4317-b29a-ebadb74d0eec','scanned',1,'{"Key":"Müller","N":2}',NULL,1799042440723436,NULL,NULL,'c8a4df98-89d9-4317-b29a-ebadb74d0eec',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(9,'d97f89b1-413b-49f7-bcd3-b5e7ac1e968b','returned',1,'{"Key":"Müller","N":1}',NULL,1799042440733810,NULL,NULL,'d97f89b1-413b-49f7-bcd3-b5e7ac1e968b',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(10,'5e5710f8-1858-4c2b-a034-9690721c716c','returned',1,'{"Key":"Müller","N":2}',NULL,1799042440733810,NULL,NULL,'5e5710f8-1858-4c2b-a034-9690721c716c',NULL,NULL,NULL,NULL,'post');
INSERT INTO waybill_event VALUES(11,'e9914cef-5edf-4867-818f-b02e569c3ba1','audit.viewed',1,'{"Key":"Müller","N":1}',NULL,1799042440733810,NULL,NULL,'e9914cef-5edf-4867-818f-b02e569c3ba1',NULL,NULL,NULL,NULL,'post');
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000220,1799042400000220,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952642400000220,4952642400000220,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1799042400000220,1799042400000220,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1799042400000220,1799042400000220,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000220,1799042400000220,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1799042400000220,1799042400000220,NULL,'relay',1799042400020020,1799042401020020,1799042400020020,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1799042400000220,1799042400000220,NULL,'worker',1799042400034733,1799042401034733,1799042400029034,1799042400034733,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400000220,1799042400000220,NULL,'relay',1799042400047871,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952642400068610,1799042400000220,NULL,'relay',1799042400060180,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1799042400083677,1799042400000220,NULL,'worker',1799042400081130,NULL,1799042400074100,1799042400081130,'timeout',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4952642400101336,1799042400000220,NULL,'worker',1799042400098793,NULL,1799042400092479,1799042400098793,'503',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042400125330,1799042400000220,1799042400125330,'worker',1799042400119886,NULL,1799042400108729,1799042400119886,'429',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,7,'waybill.plan.tracking','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042440723436,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(20,8,'waybill.plan.tracking','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042440723436,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000220,'worker',1799042400081130,1799042400074100,1799042400081130,1799042400083677,'7fdba277-798b-582a-aa41-084bce9a9928','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000220,'worker',1799042400098793,1799042400092479,1799042400098793,1799042400101336,'559e5b2d-3d2e-5489-97b0-cd010635fa8d','503',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1799042400000220,'worker',1799042400119886,1799042400108729,1799042400119886,1799042400125330,'f41fca16-8a4d-5720-bd27-f681396abf75','429',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1799042400000220,'worker',1799042400138137,1799042400133743,1799042400138137,1799042400141991,'af4be051-aa4a-5bed-9cbc-8a8c3fb97d46','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1799042400000220,'worker',1799042400151967,1799042400146482,1799042400151967,1799042400157976,'af4be051-aa4a-5bed-9cbc-8a8c3fb97d46','no such customer',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799042400000220,'worker',1799042400168977,1799042400165557,1799042400168977,1799042400174307,'0afb6904-9372-5291-b8fa-4d4845e2ba03','',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042400000220,'',NULL,NULL,NULL,1799042400179696,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042400000220,'',NULL,NULL,NULL,1799042400198378,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,4,'track','erased',X'1dd9fb612aac31eccdb1690a1ce14107cc79e9c70e2fc1485bf238b026c4f8dc','succeeded',1,1,20,1799042400051382,'vm:6493:9da38a0a32a8',1799042400293343,1799042400260857,1799042400293343,1799042400314213,'','',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(10,18,6,'sms','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042400452534,'',NULL,NULL,NULL,1799042440626831,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1799042400000000,'',0,0,0,0,NULL,245760,0,0,0,8);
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
INSERT INTO waybill_tally VALUES(1799042400000000,'track',1,0,0,0,1,NULL,0,0,0,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1799042400225681,1799042400225681,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1799042400202884,'');
INSERT INTO waybill_pause VALUES('reports','',4952642400210527,'operator','audit',1799042400210527,'');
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
INSERT INTO waybill_schema VALUES(13);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow VALUES('track','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400189584,1799042420462664);
INSERT INTO waybill_flow VALUES('tracking','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400522200,1799042421441089);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('track',95617584000000000,1799042400333671,1799042400333671,'','{"changed_at":"2027-01-04T06:00:00.189584Z","blocks":true}');
INSERT INTO waybill_flow_key VALUES('track',104020032014814258,1799042400333671,1799042460333671,'idle','{"from":17}');
INSERT INTO waybill_flow_key VALUES('tracking',95617584000000000,1799042400557629,1799042400557629,'','{"changed_at":"2027-01-04T06:00:00.5222Z","blocks":true}');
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
INSERT INTO waybill_subscription VALUES('waybill:declarations',1063276385,'','{}',1799042440670662,1799042440670662,1);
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
INSERT INTO waybill_declaration VALUES('allow_unmatched','audit.*@post','post','true',1799042400476050);
INSERT INTO waybill_declaration VALUES('checked_upgrade','','','true',1799042400242555);
INSERT INTO waybill_declaration VALUES('former_name','track','post','tracking',1799042400476050);
INSERT INTO waybill_declaration VALUES('receiver','sms','post','{}',1799042440593916);
INSERT INTO waybill_declaration VALUES('receiver','track','post','{"lane":"default","added":"2027-01-10T05:32:36.752643307Z"}',1799042440539718);
INSERT INTO waybill_declaration VALUES('receiver','tracking','post','{"lane":"default","events":{"scanned":"0001-01-01T00:00:00Z"},"keyed":true,"ordered":true,"added":"2027-01-10T05:32:37.167695007Z"}',1799042400487256);
INSERT INTO waybill_declaration VALUES('removed','sms','post','{"at":"2027-01-04T06:00:40.579139Z","due_before":"2027-01-04T06:00:00.501967Z","gap_since":"2027-01-10T05:32:36.752680647Z","gap_after":6,"had_work":true}',1799042440593916);
INSERT INTO waybill_declaration VALUES('running','sms@post','post','',1799042400409180);
INSERT INTO waybill_declaration VALUES('service','post','post','',1799042400203352);
INSERT INTO waybill_declaration VALUES('settings','sms@post','post','{"key":"sms","events":["arrived"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"lane":"default","queue_lease":300000000000}',1799042400078781);
INSERT INTO waybill_declaration VALUES('settings','track@post','post','{"key":"track","renamed_to":"tracking","events":["scanned"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"has_key":true,"flow":{"ordered":true,"limit":{"per":1000000000},"per_key":{"per":1000000000}},"lane":"default","queue_lease":300000000000}',1799042400476050);
INSERT INTO waybill_declaration VALUES('settings','tracking@post','post','{"key":"tracking","events":["scanned"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"has_key":true,"flow":{"ordered":true,"limit":{"per":1000000000},"per_key":{"per":1000000000}},"lane":"default","queue_lease":300000000000}',1799042400476050);
INSERT INTO waybill_declaration VALUES('store_id','57A33A2915299DBC6CA37FA80FC9611A','','',1799559156000000);
CREATE TABLE waybill_unmatched (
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
INSERT INTO waybill_unmatched VALUES(3,'','','note','shop',1799042400042551,'',0,NULL);
INSERT INTO waybill_unmatched VALUES(6,'sms','removed','arrived','post',1799042400452534,'',0,NULL);
INSERT INTO waybill_unmatched VALUES(9,'','','returned','post',1799042440733810,'',0,NULL);
INSERT INTO waybill_unmatched VALUES(10,'','','returned','post',1799042440733810,'',0,NULL);
CREATE TABLE waybill_old_name (
    name    TEXT NOT NULL,
    service TEXT NOT NULL,
    PRIMARY KEY (name, service)
) STRICT, WITHOUT ROWID;
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',2);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',0);
INSERT INTO sqlite_sequence VALUES('waybill_event',11);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',20);
INSERT INTO sqlite_sequence VALUES('waybill_history',10);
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
CREATE INDEX waybill_unmatched_group ON waybill_unmatched (receiver, cause, name, service, given_hash, event_id);
COMMIT;
