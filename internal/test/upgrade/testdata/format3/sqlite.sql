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
INSERT INTO waybill_event VALUES(1,'5f456985-d2d1-4e4e-ad11-16518a61c03b','order',2,'{"ID":1}','{"tenant":"ü"}',1798267949901189,1000000000123456,'order-1','checkout',NULL,NULL,3600);
INSERT INTO waybill_event VALUES(2,'94697f55-c944-4e0e-acd7-5c4fef72c810','order',2,'{"ID":1}',NULL,1798267949904202,NULL,NULL,'94697f55-c944-4e0e-acd7-5c4fef72c810',NULL,'import',NULL);
INSERT INTO waybill_event VALUES(3,'6e82c963-9280-42eb-92fa-031bbf1c9f0d','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798267949915345,NULL,NULL,'checkout',1,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'23083ab2-44d5-4ea0-bf6f-e38f2acb35a3','waybill.asynq.default',1,'"AP8gbm8gSlNPTg=="','{"tenant":"ü","waybill-asynq":"{\"id\":\"task-1\",\"type\":\"mail:send\",\"max_retry\":3,\"timeout\":1800000000000,\"id_key\":\"asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63\",\"encoding\":\"base64\"}"}',1798267950003446,NULL,'asynq:08861574740880364223017982679499952529976833','23083ab2-44d5-4ea0-bf6f-e38f2acb35a3',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'3412febf-08d0-4271-9c80-3ff6ef0b5ee6','waybill.rabbitmq',1,'"AP8gbm8gSlNPTg=="','{"body":"base64","headers":"{\"shop\":[\"int32\",7]}","key":"orders","mandatory":"true","message_id":"order-1"}',1798267950005589,NULL,NULL,'3412febf-08d0-4271-9c80-3ff6ef0b5ee6',NULL,NULL,NULL);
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798267949901189,1798267949901189,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951867949901189,4951867949901189,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798267949901189,1798267949901189,NULL,'',NULL,NULL,NULL,NULL,'','a','b');
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798267949901189,1798267949901189,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798267949901189,1798267949901189,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798267949901189,1798267949901189,NULL,'relay',1798267949905610,1798267950905610,1798267949905610,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798267949901189,1798267949901189,NULL,'worker',1798267949912191,1798267950912191,1798267949907807,1798267949912191,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798267949901189,1798267949901189,NULL,'relay',1798267949918383,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951867949927888,1798267949901189,NULL,'relay',1798267949924098,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798267949936043,1798267949901189,NULL,'worker',1798267949934366,NULL,1798267949929729,1798267949934366,'timeout',NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951867949943334,1798267949901189,NULL,'worker',1798267949940635,NULL,1798267949939290,1798267949940635,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798267949952575,1798267949901189,1798267949952575,'worker',1798267949950566,NULL,1798267949947288,1798267949950566,'429',NULL,NULL);
INSERT INTO waybill_delivery VALUES(17,4,'waybill.asynq.default','mail:send',X'adad7aa231b5ad4bb8df16228c7d8a156146adb0cc08dbbde02771c9207758dd','pending',0,0,4,1798267950003446,1798267950003446,NULL,'',NULL,NULL,NULL,NULL,'','asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63',NULL);
INSERT INTO waybill_delivery VALUES(18,5,'waybill.rabbitmq','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,60,1798267950005589,1798267950005589,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798267949901189,'worker',1798267949934366,1798267949929729,1798267949934366,1798267949936043,'7424444a-c703-58e0-a858-a810dc677b83','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798267949901189,'worker',1798267949940635,1798267949939290,1798267949940635,1798267949943334,'82ff9f96-de3d-5257-b007-889c3406ae00','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798267949901189,'worker',1798267949950566,1798267949947288,1798267949950566,1798267949952575,'57f83136-712c-54b2-b7ed-93beca405fb1','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798267949901189,'worker',1798267949956129,1798267949954296,1798267949956129,1798267949957552,'8e10514f-71da-54f1-8ec5-22e755a81c63','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798267949901189,'worker',1798267949960915,1798267949959442,1798267949960915,1798267949962501,'8e10514f-71da-54f1-8ec5-22e755a81c63','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798267949901189,'worker',1798267949967512,1798267949965123,1798267949967512,1798267949968527,'75651829-1895-500b-b3eb-fe1eb47ff289','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798267949901189,'',NULL,NULL,NULL,1798267949970341,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798267949901189,'',NULL,NULL,NULL,1798267949975355,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798267920000000,'succeeded',1,0,0,0,NULL,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798267949981402,1798267949981402,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798267949977504,'');
INSERT INTO waybill_pause VALUES('reports','',4951867949979490,'operator','audit',1798267949979490,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_event',5);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',18);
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
COMMIT;
