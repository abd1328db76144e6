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
INSERT INTO waybill_event VALUES(1,'5fa8a645-7227-499b-b604-220445489771','order',2,'{"ID":1}','{"tenant":"ü"}',1798351194445881,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL);
INSERT INTO waybill_event VALUES(2,'cea1e357-d614-4ec1-8cca-3e939e7f9d70','order',2,'{"ID":1}',NULL,1798351194451135,NULL,NULL,'cea1e357-d614-4ec1-8cca-3e939e7f9d70',NULL,'import',NULL,NULL);
INSERT INTO waybill_event VALUES(3,'cdfac2eb-4da6-414c-b8ec-849216933616','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798351194462068,NULL,NULL,'checkout',1,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'867f965f-3c86-49c0-b80e-81d212d05517','entry.made',1,'{"Key":"planned","N":1}',NULL,1798351194563231,NULL,NULL,'867f965f-3c86-49c0-b80e-81d212d05517',NULL,NULL,NULL,2208988800000000);
INSERT INTO waybill_event VALUES(7,'2862ea31-74ca-4dae-9c06-e36d8019ef61','entry.made',1,'{"Key":"noted","N":1}',NULL,1798351194602219,NULL,NULL,'2862ea31-74ca-4dae-9c06-e36d8019ef61',NULL,NULL,NULL,2208988800000000);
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
    unique_key_2     TEXT, cancelled_at INTEGER,
    UNIQUE (event_id, receiver, target_digest)
) STRICT;
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798351194445881,1798351194445881,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951951194445881,4951951194445881,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798351194445881,1798351194445881,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798351194445881,1798351194445881,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798351194445881,1798351194445881,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798351194445881,1798351194445881,NULL,'relay',1798351194456115,1798351195456115,1798351194456115,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798351194445881,1798351194445881,NULL,'worker',1798351194460554,1798351195460554,1798351194458732,1798351194460554,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798351194445881,1798351194445881,NULL,'relay',1798351194464092,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951951194471750,1798351194445881,NULL,'relay',1798351194469618,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798351194476938,1798351194445881,NULL,'worker',1798351194475235,NULL,1798351194473386,1798351194475235,'timeout',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951951194491311,1798351194445881,NULL,'worker',1798351194487139,NULL,1798351194481468,1798351194487139,'503',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798351194507055,1798351194445881,1798351194507055,'worker',1798351194501123,NULL,1798351194498565,1798351194501123,'429',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,5,'subscriber','planned',X'9b0f1b10aff55228716a1fbbc59bda8fe735ed14ccd5e2c5226a9ab72a48d47e','pending',0,0,20,139262814308652371,2208988800000000,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,7,'waybill.plan.subscriber','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,2208988800000000,2208988800000000,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798351194445881,'worker',1798351194475235,1798351194473386,1798351194475235,1798351194476938,'c2160b99-9b1b-5d9d-81eb-ad8b028ad77a','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798351194445881,'worker',1798351194487139,1798351194481468,1798351194487139,1798351194491311,'12c98591-e3e2-542b-8ff7-2047c298c29f','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798351194445881,'worker',1798351194501123,1798351194498565,1798351194501123,1798351194507055,'20c9defd-0587-5644-b404-c85e9d057360','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798351194445881,'worker',1798351194513398,1798351194510242,1798351194513398,1798351194515014,'ae143208-d284-5c19-8290-68b8aa0da795','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798351194445881,'worker',1798351194518222,1798351194516876,1798351194518222,1798351194519784,'ae143208-d284-5c19-8290-68b8aa0da795','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798351194445881,'worker',1798351194522973,1798351194521843,1798351194522973,1798351194524195,'e4245bef-a88c-5d93-99fd-63196fbb98a0','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798351194445881,'',NULL,NULL,NULL,1798351194525304,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798351194445881,'',NULL,NULL,NULL,1798351194527741,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798351140000000,'succeeded',1,0,0,0,NULL,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'',0,0,0,0,NULL,176128);
INSERT INTO waybill_tally VALUES(1798351140000000,'backoff',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'deferred',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'delayed',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'paused',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'pending',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'queued',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'released',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'retrying',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'running',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'scheduled',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1798351140000000,'targets',0,0,0,0,2,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798351194547075,1798351194547075,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798351194534064,'');
INSERT INTO waybill_pause VALUES('reports','',4951951194539071,'operator','audit',1798351194539071,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
INSERT INTO waybill_schema VALUES(7);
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
INSERT INTO waybill_flow_note VALUES(1,'subscriber',139262814308652371,1798351194577563,17,NULL);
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
INSERT INTO waybill_subscription VALUES('subscriber',2045435361,'default','{"entry.*":"0001-01-01T00:00:00Z"}',1798351194556097,1798351194568489,0);
CREATE TABLE waybill_watch (
    receiver   TEXT    NOT NULL,
    kind       TEXT    NOT NULL, -- what the check looks for: missed or unordered
    event      TEXT    NOT NULL,
    names      TEXT    NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id INTEGER NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_watch VALUES('other','missed','other','["other"]',7);
INSERT INTO waybill_watch VALUES('subscriber','missed','entry.*','["subscriber"]',5);
INSERT INTO waybill_watch VALUES('subscriber','unordered','entry.*','["subscriber"]',5);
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
INSERT INTO waybill_incoming VALUES(3,'entry.made','{"Key":"incoming","N":1}',NULL,NULL,NULL,NULL,NULL,1798351194624000,NULL,2208988800001000,'2040-01-01T00:00:00Z');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',1);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',3);
INSERT INTO sqlite_sequence VALUES('waybill_event',7);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',19);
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
COMMIT;
