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
) STRICT;
INSERT INTO waybill_event VALUES(1,'ede94a1a-d3d6-4b8c-911c-2410103ee612','order',2,'{"ID":1}','{"tenant":"ü"}',1798283538940747,1000000000123456,'order-1','checkout',NULL,NULL,3600);
INSERT INTO waybill_event VALUES(2,'7fd46ec4-282f-4dc6-93e9-aa2714818fbb','order',2,'{"ID":1}',NULL,1798283538947424,NULL,NULL,'7fd46ec4-282f-4dc6-93e9-aa2714818fbb',NULL,'import',NULL);
INSERT INTO waybill_event VALUES(3,'84f93452-9ba4-4dba-8c7b-311274b1eab7','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798283538959189,NULL,NULL,'checkout',1,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'3337de15-3648-46e6-8a4e-cf2d65489e04','entry.made',1,'{"Key":"planned","N":1}',NULL,1798283539145397,NULL,NULL,'3337de15-3648-46e6-8a4e-cf2d65489e04',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'7e1a66c4-362a-4992-9e19-102fdd4edf19','entry.made',1,'{"Key":"noted","N":1}',NULL,1798283539208581,NULL,NULL,'7e1a66c4-362a-4992-9e19-102fdd4edf19',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(6,'935763a3-f08e-46fd-b43d-941b80ebfca0','entry.made',1,'{"Key":"noted","N":2}',NULL,1798283539214295,NULL,NULL,'935763a3-f08e-46fd-b43d-941b80ebfca0',NULL,NULL,NULL);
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
    unique_key_2     TEXT,
    UNIQUE (event_id, receiver, target_digest)
) STRICT;
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798283538940747,1798283538940747,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951883538940747,4951883538940747,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798283538940747,1798283538940747,NULL,'',NULL,NULL,NULL,NULL,'','a','b');
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798283538940747,1798283538940747,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798283538940747,1798283538940747,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798283538940747,1798283538940747,NULL,'relay',1798283538956101,1798283539956101,1798283538956101,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798283538940747,1798283538940747,NULL,'worker',1798283538958167,1798283539958167,1798283538957428,1798283538958167,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798283538940747,1798283538940747,NULL,'relay',1798283538967780,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951883538977019,1798283538940747,NULL,'relay',1798283538975859,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798283538988791,1798283538940747,NULL,'worker',1798283538986330,NULL,1798283538981635,1798283538986330,'timeout',NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951883538999271,1798283538940747,NULL,'worker',1798283538997078,NULL,1798283538996056,1798283538997078,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798283539015674,1798283538940747,1798283539015674,'worker',1798283539010163,NULL,1798283539006068,1798283539010163,'429',NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,4,'subscriber','planned',X'9b0f1b10aff55228716a1fbbc59bda8fe735ed14ccd5e2c5226a9ab72a48d47e','pending',0,0,20,139262814308652371,1798283539179410,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,5,'waybill.plan.subscriber','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1798283539208581,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(20,6,'waybill.plan.subscriber','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1798283539214295,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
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
) STRICT;
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798283538940747,'worker',1798283538986330,1798283538981635,1798283538986330,1798283538988791,'400308d1-d607-50ce-a828-43b96a67c9af','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798283538940747,'worker',1798283538997078,1798283538996056,1798283538997078,1798283538999271,'e7ee0116-5007-5d68-b542-8e9746b561b5','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798283538940747,'worker',1798283539010163,1798283539006068,1798283539010163,1798283539015674,'affd0cc1-377f-5266-a3a9-0b6e436399dc','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798283538940747,'worker',1798283539027414,1798283539021749,1798283539027414,1798283539031698,'5cb74a72-5d06-518b-bec9-8c7aa21f3810','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798283538940747,'worker',1798283539044299,1798283539043114,1798283539044299,1798283539045149,'5cb74a72-5d06-518b-bec9-8c7aa21f3810','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798283538940747,'worker',1798283539055598,1798283539048149,1798283539055598,1798283539057120,'6db0adec-149b-5948-87ca-26487d3b1580','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798283538940747,'',NULL,NULL,NULL,1798283539064379,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798283538940747,'',NULL,NULL,NULL,1798283539075375,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798283520000000,'succeeded',1,0,0,0,NULL,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'',0,0,0,0,NULL,167936);
INSERT INTO waybill_tally VALUES(1798283520000000,'backoff',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'deferred',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'delayed',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'paused',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'pending',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'queued',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'released',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'retrying',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'running',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'scheduled',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798283520000000,'targets',0,0,0,0,2,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798283539096368,1798283539096368,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798283539083741,'');
INSERT INTO waybill_pause VALUES('reports','',4951883539088350,'operator','audit',1798283539088350,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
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
INSERT INTO waybill_flow_note VALUES(1,'subscriber',139262814308652371,1798283539179410,17,NULL);
CREATE TABLE waybill_schedule (
    name           TEXT    PRIMARY KEY,
    version        INTEGER NOT NULL, -- counts the writes; a write must match it
    fired_for      INTEGER,
    spec           TEXT    NOT NULL, -- of the process that started last
    next_at        INTEGER NOT NULL, -- its first time that has not fired
    former_spec    TEXT    NOT NULL, -- two releases can alternate
    former_next_at INTEGER
) STRICT;
CREATE TABLE waybill_incoming (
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
INSERT INTO waybill_incoming VALUES(1,'','{"Key":"failed","N":1}',NULL,NULL,NULL,NULL,NULL,1798283539150000,'fire waybill.Envelope: the event name is empty',1798283599155389);
INSERT INTO waybill_incoming VALUES(2,'entry.made','{"Key":"incoming","N":1}',NULL,NULL,NULL,NULL,NULL,1798283539226000,NULL,NULL);
INSERT INTO waybill_incoming VALUES(3,'entry.made','{"Key":"incoming","N":2}',NULL,NULL,NULL,NULL,NULL,1798283539234000,NULL,NULL);
CREATE TABLE waybill_subscription (
    receiver  TEXT    PRIMARY KEY,
    revision  INTEGER NOT NULL, -- a new random number after each change
    lane      TEXT    NOT NULL,
    events    TEXT    NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     INTEGER NOT NULL,
    served_at INTEGER NOT NULL,
    ended     INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_subscription VALUES('subscriber',1012235956,'default','{"entry.*":"0001-01-01T00:00:00Z"}',1798283539128780,1798283539159851,0);
CREATE TABLE waybill_watch (
    receiver   TEXT    NOT NULL,
    kind       TEXT    NOT NULL, -- what the check looks for: missed or unordered
    event      TEXT    NOT NULL,
    names      TEXT    NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id INTEGER NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_watch VALUES('bystander','missed','entry.*','["bystander"]',4);
INSERT INTO waybill_watch VALUES('subscriber','missed','entry.*','["subscriber"]',4);
INSERT INTO waybill_watch VALUES('subscriber','unordered','entry.*','["subscriber"]',4);
CREATE TABLE waybill_missed (
    receiver    TEXT    NOT NULL,
    kind        TEXT    NOT NULL,
    event_id    INTEGER NOT NULL,
    event       TEXT    NOT NULL,
    recorded_at INTEGER NOT NULL,
    confirmed   INTEGER NOT NULL, -- 0: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_missed VALUES('bystander','missed',4,'entry.made',1798283539145397,1);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',1);
INSERT INTO sqlite_sequence VALUES('waybill_event',6);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',20);
INSERT INTO sqlite_sequence VALUES('waybill_history',8);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',3);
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
CREATE INDEX waybill_incoming_retry ON waybill_incoming (retry_at);
CREATE INDEX waybill_missed_unconfirmed ON waybill_missed (receiver) WHERE NOT confirmed;
COMMIT;
