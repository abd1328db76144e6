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
INSERT INTO waybill_event VALUES(1,'2b319ba9-77be-438e-aafc-7ca89fb819c1','order',2,'{"ID":1}','{"tenant":"ü"}',1798764834989297,1000000000123456,'order-1','checkout',NULL,NULL,3600,NULL);
INSERT INTO waybill_event VALUES(2,'b9e87f3b-1e9e-47b9-a297-81d57f0bc620','order',2,'{"ID":1}',NULL,1798764834997925,NULL,NULL,'b9e87f3b-1e9e-47b9-a297-81d57f0bc620',NULL,'import',NULL,NULL);
INSERT INTO waybill_event VALUES(3,'187ee6b4-e327-4d58-adb4-83fbece75071','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798764835009820,NULL,NULL,'checkout',1,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'0da14d63-1beb-463c-be7a-f528c8d615d2','snoozed',1,'{"ID":1}',NULL,1799042401000188,NULL,NULL,'0da14d63-1beb-463c-be7a-f528c8d615d2',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'7a2c8af4-6167-4889-9686-f2f47643a81c','unavailable',1,'{"ID":1}',NULL,1799042401015317,NULL,NULL,'7a2c8af4-6167-4889-9686-f2f47643a81c',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(6,'cf30550e-0eb2-48c6-b738-861a3bf42372','code',1,'{"ID":1}',NULL,1799042401021327,NULL,NULL,'cf30550e-0eb2-48c6-b738-861a3bf42372',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(7,'b3c643dc-7df0-419c-b4d7-5bd1286edf21','code',1,'{"ID":1}',NULL,1799042401024858,NULL,NULL,'b3c643dc-7df0-419c-b4d7-5bd1286edf21',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(8,'f6026805-5af4-46b7-aa90-40af38c95ca8','code',1,'{"ID":1}',NULL,1799042401029178,NULL,NULL,'f6026805-5af4-46b7-aa90-40af38c95ca8',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(9,'33332c3f-0ee7-45fa-bc0c-c17ff831352d','code',1,'{"ID":1}',NULL,1799042430004443,NULL,NULL,'33332c3f-0ee7-45fa-bc0c-c17ff831352d',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(10,'63e64356-1abb-4f65-aab7-777b4f70d16f','code',1,'{"ID":1}',NULL,1799042430005206,NULL,NULL,'63e64356-1abb-4f65-aab7-777b4f70d16f',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(11,'04f3aaaa-3f03-4e7f-a3ea-4147830014cb','code',1,'{"ID":1}',NULL,1799042430005810,NULL,NULL,'04f3aaaa-3f03-4e7f-a3ea-4147830014cb',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(12,'6554567e-d1b4-4b7a-b4b8-d9a293374910','code',1,'{"ID":1}',NULL,1799042490003708,NULL,NULL,'6554567e-d1b4-4b7a-b4b8-d9a293374910',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(13,'d5a9584e-704d-42c0-acc8-582afe2c7253','document',1,'{"ID":1}',NULL,1799042401000045,NULL,NULL,'d5a9584e-704d-42c0-acc8-582afe2c7253',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(14,'154916e6-e48a-491f-9cc5-add4028eb27f','document',1,'{"ID":1}',NULL,1799042401005943,NULL,NULL,'154916e6-e48a-491f-9cc5-add4028eb27f',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(15,'96adbc86-14b7-4319-995e-5f9189fa5c86','document',1,'{"ID":1}',NULL,1799042401009287,NULL,NULL,'96adbc86-14b7-4319-995e-5f9189fa5c86',NULL,NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(16,'8dff84c6-f2fa-4ab0-b4da-a1b20cbaa18c','document',1,'{"ID":1}',NULL,1799042401010189,NULL,NULL,'8dff84c6-f2fa-4ab0-b4da-a1b20cbaa18c',NULL,NULL,NULL,NULL);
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798764834989297,1798764834989297,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952364834989297,4952364834989297,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798764834989297,1798764834989297,NULL,'',NULL,NULL,NULL,NULL,'','a','b',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798764834989297,1798764834989297,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798764834989297,1798764834989297,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798764834989297,1798764834989297,NULL,'relay',1798764835000667,1798764836000667,1798764835000667,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798764834989297,1798764834989297,NULL,'worker',1798764835006611,1798764836006611,1798764835004414,1798764835006611,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798764834989297,1798764834989297,NULL,'relay',1798764835013291,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4952364835019471,1798764834989297,NULL,'relay',1798764835015356,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798764835026404,1798764834989297,NULL,'worker',1798764835025729,NULL,1798764835024952,1798764835025729,'timeout',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4952364835032776,1798764834989297,NULL,'worker',1798764835029711,NULL,1798764835028736,1798764835029711,'503',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798764835039076,1798764834989297,1798764835039076,'worker',1798764835037398,NULL,1798764835036392,1798764835037398,'429',NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(17,4,'snoozed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799046001011756,1799042401000188,1799042401011756,'worker',1799042401005638,NULL,1799042401003939,1799042401005638,'not now',NULL,NULL,NULL,NULL,'snoozed',1799046001011756,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(18,5,'unavailable','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799046001020558,1799042401015317,1799042401020558,'worker',1799042401019909,NULL,1799042401019116,1799042401019909,'not now',NULL,NULL,NULL,NULL,'unavailable',NULL,NULL,NULL,NULL);
INSERT INTO waybill_delivery VALUES(26,13,'index','all',X'5ef5ef0364b6939c4ca61f34b393f7b368d1be8619647aaf83d5b395919ab629','claimed',0,1,20,1799042401088563,1799042401000045,1799042401088563,'worker',1799042401100338,1799042701100338,1799042401091162,1799042401100338,'413',NULL,NULL,NULL,NULL,NULL,NULL,26,1799042401100338,2);
INSERT INTO waybill_delivery VALUES(27,14,'index','all',X'5ef5ef0364b6939c4ca61f34b393f7b368d1be8619647aaf83d5b395919ab629','pending',0,0,20,122346638713722516,1799042401005943,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,26,1799042401100338,2);
INSERT INTO waybill_delivery VALUES(28,15,'index','all',X'5ef5ef0364b6939c4ca61f34b393f7b368d1be8619647aaf83d5b395919ab629','pending',0,0,20,122346638713722516,1799042401009287,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,26,1799042401075965,2);
INSERT INTO waybill_delivery VALUES(29,16,'index','all',X'5ef5ef0364b6939c4ca61f34b393f7b368d1be8619647aaf83d5b395919ab629','pending',0,0,20,122346638713722516,1799042401010189,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL,NULL,NULL,NULL,NULL,26,1799042401075965,2);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798764834989297,'worker',1798764835025729,1798764835024952,1798764835025729,1798764835026404,'81f81596-cc18-559b-a7fd-7dade045d6d3','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798764834989297,'worker',1798764835029711,1798764835028736,1798764835029711,1798764835032776,'fd520a51-eb14-5fa1-b032-f966666c480c','503',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798764834989297,'worker',1798764835037398,1798764835036392,1798764835037398,1798764835039076,'aa9fa0b8-4d9b-581f-bbc3-f006ef46d34d','429',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798764834989297,'worker',1798764835049299,1798764835048365,1798764835049299,1798764835049770,'de50c030-5402-57e9-907b-0cfeea3ebe07','timeout',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798764834989297,'worker',1798764835051264,1798764835050676,1798764835051264,1798764835060218,'de50c030-5402-57e9-907b-0cfeea3ebe07','no such customer',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798764834989297,'worker',1798764835068197,1798764835063584,1798764835068197,1798764835069042,'15fda610-8230-5f81-b15f-c739152c513e','',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798764834989297,'',NULL,NULL,NULL,1798764835069920,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798764834989297,'',NULL,NULL,NULL,1798764835072844,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,4,'snoozed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1799042401000188,'worker',1799042401005638,1799042401003939,1799042401005638,1799042401011756,'','not now',NULL,NULL,NULL,NULL,0,0,'snoozed');
INSERT INTO waybill_history VALUES(10,18,5,'unavailable','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1799042401015317,'worker',1799042401019909,1799042401019116,1799042401019909,1799042401020558,'','not now',NULL,NULL,NULL,NULL,0,0,'unavailable');
INSERT INTO waybill_history VALUES(11,19,6,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042401021327,'worker',1799042401023526,1799042401022082,1799042401023526,1799042401023981,'','expired: it did not succeed within 1m0s after it became due',NULL,NULL,NULL,NULL,0,1,NULL);
INSERT INTO waybill_history VALUES(12,20,7,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',1,1,20,1799042401024858,'worker',1799042401028085,1799042401027582,1799042401028085,1799042401028558,'','signed in',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(13,21,8,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',1,1,20,1799042401029178,'worker',1799042401030312,1799042401029802,1799042401030312,1799042401031493,'','signed in',NULL,NULL,NULL,NULL,0,0,NULL);
INSERT INTO waybill_history VALUES(14,24,11,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042430005810,'',NULL,NULL,NULL,1799042430006644,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(15,23,10,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042430005206,'',NULL,NULL,NULL,1799042430006644,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(16,22,9,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042430004443,'',NULL,NULL,NULL,1799042430006644,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(17,25,12,'code','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1799042490003708,'',NULL,NULL,NULL,1799042490004595,'','',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(18,26,13,'index','all',X'5ef5ef0364b6939c4ca61f34b393f7b368d1be8619647aaf83d5b395919ab629','deferred',0,0,20,1799042401000045,'worker',1799042401075965,1799042401070841,1799042401075965,1799042401088563,'','413',NULL,NULL,NULL,NULL,0,0,NULL);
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
INSERT INTO waybill_tally VALUES(1798764780000000,'succeeded',1,0,0,0,NULL,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'code',0,0,0,0,NULL,NULL,1,2,3,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'',0,0,0,0,NULL,212992,0,0,0,13);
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
INSERT INTO waybill_tally VALUES(1799042400000000,'snoozed',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'targets',0,0,0,0,2,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'unavailable',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'',0,0,0,0,NULL,212992,0,0,0,16);
INSERT INTO waybill_tally VALUES(1799042460000000,'backoff',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'deferred',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'delayed',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'paused',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'pending',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'queued',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'released',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'retrying',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'running',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'scheduled',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'snoozed',0,0,0,0,1,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'targets',0,0,0,0,2,NULL,0,0,0,NULL);
INSERT INTO waybill_tally VALUES(1799042460000000,'unavailable',0,0,0,0,1,NULL,0,0,0,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798764835082015,1798764835082015,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798764835076468,'');
INSERT INTO waybill_pause VALUES('reports','',4952364835080439,'operator','audit',1798764835080439,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
INSERT INTO waybill_schema VALUES(6);
INSERT INTO waybill_schema VALUES(7);
INSERT INTO waybill_schema VALUES(8);
INSERT INTO waybill_schema VALUES(9);
INSERT INTO waybill_schema VALUES(10);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow VALUES('index','declared',95617584000000000,'{"keyed":true,"per_key":{"concurrency":1},"max_events":100}',1799042401013514,1799042401013514);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('index',95617584000000000,1799042401091162,1799042401091162,'','{"changed_at":"2027-01-04T06:00:01.013514Z"}');
INSERT INTO waybill_flow_key VALUES('index',122346638713722516,1799042401091162,1799042406091162,'concurrency','{"from":26,"claimed":[26]}');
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
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',5);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',0);
INSERT INTO sqlite_sequence VALUES('waybill_event',16);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',29);
INSERT INTO sqlite_sequence VALUES('waybill_history',18);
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
