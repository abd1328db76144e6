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
INSERT INTO waybill_event VALUES(1,'3923a7ca-217d-4577-b3ff-3587f892504e','order',2,'{"ID":1}','{"tenant":"ü"}',1798321353060929,1000000000123456,'order-1','checkout',NULL,NULL,3600);
INSERT INTO waybill_event VALUES(2,'92f6517c-d9c3-4458-b496-e317b5b8e216','order',2,'{"ID":1}',NULL,1798321353068227,NULL,NULL,'92f6517c-d9c3-4458-b496-e317b5b8e216',NULL,'import',NULL);
INSERT INTO waybill_event VALUES(3,'6b4a0623-130b-43c0-8584-996e48e0ca06','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798321353084251,NULL,NULL,'checkout',1,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'9be6e87b-e5c1-44a7-8631-84deb51d1ab5','ordered',1,'{"Key":"paused","N":1}',NULL,1799042400405782,NULL,NULL,'9be6e87b-e5c1-44a7-8631-84deb51d1ab5',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(7,'c5e8c9cc-4de0-497a-b38c-b5e533717e37','waybill.action',1,'{"action":"pause","by":"ann","reason":"audit","filter":{"lane":"default","receiver":"ordered","target":"paused"}}',NULL,1799042400626121,NULL,NULL,'c5e8c9cc-4de0-497a-b38c-b5e533717e37',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(8,'21f4c8ec-4ba6-41d7-9992-8dd7cacabdab','waybill.action',1,'{"action":"pause_schedule","by":"ann","reason":"audit","filter":{"schedule":"paused"}}',NULL,1799042400638943,NULL,NULL,'21f4c8ec-4ba6-41d7-9992-8dd7cacabdab',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(9,'a5d8358f-04fb-49f8-b72c-707732b0b3b5','ordered',1,'{"Key":"paused","N":2}',NULL,1799042403647568,NULL,NULL,'a5d8358f-04fb-49f8-b72c-707732b0b3b5',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(10,'57aab9ca-791f-421c-9dc6-2e1ee367e77e','ordered',1,'{"Key":"paused","N":3}',NULL,1799042403652030,NULL,NULL,'57aab9ca-791f-421c-9dc6-2e1ee367e77e',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(11,'83eb7b3f-2e20-49d0-bf97-0021e127e275','ordered',1,'{"Key":"failed","N":1}',NULL,1799042403657032,NULL,NULL,'83eb7b3f-2e20-49d0-bf97-0021e127e275',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(12,'dd5a1af4-3422-4ae1-a263-834af5ee3082','ordered',1,'{"Key":"failed-and-passed","N":1}',NULL,1799042403666329,NULL,NULL,'dd5a1af4-3422-4ae1-a263-834af5ee3082',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(13,'4ceb2df1-bd42-47e9-80e4-006ec94a5a3f','ordered',1,'{"Key":"failed-and-passed","N":2}',NULL,1799042403672720,NULL,NULL,'4ceb2df1-bd42-47e9-80e4-006ec94a5a3f',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(14,'ac979003-4a7d-4b71-8c53-4a4f45e55f99','targeted',1,'{"Key":"failed","N":1}',NULL,1799042403675898,NULL,NULL,'ac979003-4a7d-4b71-8c53-4a4f45e55f99',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(15,'fa6ff3df-b946-41d2-a408-1798a8945303','bystander',1,'{"Key":"missed","N":1}',NULL,1799042403684812,NULL,NULL,'fa6ff3df-b946-41d2-a408-1798a8945303',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(16,'78f8221e-99b5-4e76-9968-d4f5c13fa484','ordered',1,'{"Key":"paused","N":4}',NULL,1799042405216914,NULL,NULL,'78f8221e-99b5-4e76-9968-d4f5c13fa484',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(17,'122b5ab7-d3b7-422c-b991-e1172db98ed3','ordered',1,'{"Key":"failed","N":2}',NULL,1799042405222815,NULL,NULL,'122b5ab7-d3b7-422c-b991-e1172db98ed3',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(18,'df5a31ff-0d6d-4856-b6ea-0136b9ed875c','ordered',1,'{"Key":"unplanned","N":1}',NULL,1799042405225594,NULL,NULL,'df5a31ff-0d6d-4856-b6ea-0136b9ed875c',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(19,'3bde743e-907d-448a-87fb-1807d8c63a02','ordered',1,'{"Key":"unplanned","N":2}',NULL,1799042405227275,NULL,NULL,'3bde743e-907d-448a-87fb-1807d8c63a02',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(20,'c9d5027b-ebbd-4361-8c8b-7d7414bdd216','ordered',1,'{"Key":"unplanned","N":3}',NULL,1799042405228780,NULL,NULL,'c9d5027b-ebbd-4361-8c8b-7d7414bdd216',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(21,'6e4db289-7954-4688-a1e0-5b625fd09900','targeted',1,'{"Key":"unplanned","N":1}',NULL,1799042405231506,NULL,NULL,'6e4db289-7954-4688-a1e0-5b625fd09900',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(22,'78b6eb44-6917-47e3-9831-be5b4412e0a8','plain',1,'{"Key":"unplanned","N":1}',NULL,1799042405233573,NULL,NULL,'78b6eb44-6917-47e3-9831-be5b4412e0a8',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(23,'615a0861-8930-434c-a52d-fadd639cf3fc','bystander',1,'{"Key":"unchecked","N":1}',NULL,1799042405243108,NULL,NULL,'615a0861-8930-434c-a52d-fadd639cf3fc',NULL,NULL,NULL);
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798321353060929,1798321353060929,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951921353060929,4951921353060929,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798321353060929,1798321353060929,NULL,'',NULL,NULL,NULL,NULL,'','a','b');
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798321353060929,1798321353060929,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798321353060929,1798321353060929,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798321353060929,1798321353060929,NULL,'relay',1798321353072788,1798321354072788,1798321353072788,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798321353060929,1798321353060929,NULL,'worker',1798321353083311,1798321354083311,1798321353080003,1798321353083311,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798321353060929,1798321353060929,NULL,'relay',1798321353093369,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951921353105284,1798321353060929,NULL,'relay',1798321353098587,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798321353109013,1798321353060929,NULL,'worker',1798321353108306,NULL,1798321353107623,1798321353108306,'timeout',NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951921353114174,1798321353060929,NULL,'worker',1798321353112285,NULL,1798321353110467,1798321353112285,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798321353119603,1798321353060929,1798321353119603,'worker',1798321353118922,NULL,1798321353118066,1798321353118922,'429',NULL,NULL);
INSERT INTO waybill_delivery VALUES(21,11,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,1000000,1799042404814530,1799042403657032,NULL,'',NULL,NULL,NULL,NULL,'fire ordered: targets of receiver ordered: find the event''s key: no such account',NULL,NULL);
INSERT INTO waybill_delivery VALUES(22,12,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,1000000,1799042404814530,1799042403666329,NULL,'',NULL,NULL,NULL,NULL,'fire ordered: targets of receiver ordered: find the event''s key: no such account',NULL,NULL);
INSERT INTO waybill_delivery VALUES(24,14,'waybill.plan.targeted','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,1000000,1799042404819254,1799042403675898,NULL,'',NULL,NULL,NULL,NULL,'fire targeted: targets of receiver targeted: no such account',NULL,NULL);
INSERT INTO waybill_delivery VALUES(25,9,'ordered','paused',X'a7a9dc5bcf71adb2edc202814060a5ab6fca515382e9f1133dcc47d52d9090a2','pending',0,0,20,142810669008900526,1799042403705563,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(26,10,'ordered','paused',X'a7a9dc5bcf71adb2edc202814060a5ab6fca515382e9f1133dcc47d52d9090a2','pending',0,0,20,142810669008900526,1799042403705563,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(28,16,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405216914,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(29,17,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405222815,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(30,18,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405225594,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(31,19,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405227275,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(32,20,'waybill.plan.ordered','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405228780,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(33,21,'waybill.plan.targeted','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405231506,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(34,22,'waybill.plan.plain','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,1000000,95617584000000000,1799042405233573,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798321353060929,'worker',1798321353108306,1798321353107623,1798321353108306,1798321353109013,'e1b51b87-bcd8-5ef9-a866-a1fcd45f3acc','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798321353060929,'worker',1798321353112285,1798321353110467,1798321353112285,1798321353114174,'c8d3250d-c58b-509e-8328-ed94a6cbd0f0','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798321353060929,'worker',1798321353118922,1798321353118066,1798321353118922,1798321353119603,'0c77e6c0-d060-5746-b438-9b129dea4b51','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798321353060929,'worker',1798321353124646,1798321353122364,1798321353124646,1798321353126265,'d6e636ac-3ddc-5444-8ef3-cd73df901d18','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798321353060929,'worker',1798321353134475,1798321353130347,1798321353134475,1798321353135476,'d6e636ac-3ddc-5444-8ef3-cd73df901d18','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798321353060929,'worker',1798321353138835,1798321353137688,1798321353138835,1798321353140379,'819ec364-0d40-53c3-a7c9-da8b7def7ccc','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798321353060929,'',NULL,NULL,NULL,1798321353141298,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798321353060929,'',NULL,NULL,NULL,1798321353143165,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,18,5,'ordered','paused',X'a7a9dc5bcf71adb2edc202814060a5ab6fca515382e9f1133dcc47d52d9090a2','succeeded',1,1,20,1799042400449093,'vm:19286:cba04bb89963',1799042400466749,1799042400459760,1799042400466749,1799042400477399,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(10,27,13,'ordered','failed-and-passed',X'd6a6e4a5a8d9c816e7bcbbef44aaaf6530726843d30d05ab4d74284942b02a24','succeeded',1,1,20,1799042403705563,'vm:19286:cba04bb89963',1799042403734976,1799042403722201,1799042403734976,1799042403764797,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798321320000000,'succeeded',1,0,0,0,NULL,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'',0,0,0,0,NULL,167936);
INSERT INTO waybill_tally VALUES(1799042400000000,'backoff',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'deferred',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'delayed',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'paused',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'pending',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'queued',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'released',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'retrying',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'running',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'scheduled',0,0,0,0,1,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'targets',0,0,0,0,2,NULL);
INSERT INTO waybill_tally VALUES(1799042400000000,'ordered',2,0,0,0,NULL,NULL);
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798321353149735,'');
INSERT INTO waybill_pause VALUES('reports','',4951921353151763,'operator','audit',1798321353151763,'');
INSERT INTO waybill_pause VALUES('waybill.schedule.pause','waybill.schedule.pause.paused',NULL,'ann','audit',1799042400637906,'');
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
INSERT INTO waybill_flow VALUES('ordered','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400067546,1799042400067546);
INSERT INTO waybill_flow VALUES('ordered','receiver',95617584000000000,'{}',1799042400623235,1799042400623235);
INSERT INTO waybill_flow VALUES('ordered','key',142810669008900526,'{"scope":"key","target":"paused","pause":{"by":"ann","reason":"audit","since":"2027-01-04T06:00:00.611178Z"}}',1799042400623235,1799042400623235);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('ordered',95617584000000000,1799042403779760,1799042403779760,'','{"changed_at":"2027-01-04T06:00:00.623235Z","blocks":true}');
INSERT INTO waybill_flow_key VALUES('ordered',142810669008900526,1799042403722201,1799042463722201,'paused','{"from":25}');
INSERT INTO waybill_flow_key VALUES('ordered',156036729978141129,1799042403779760,1799042463779760,'idle','{"from":27}');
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
INSERT INTO waybill_schedule VALUES('paused',2,NULL,'@hourly',1799046000000000,'',NULL);
INSERT INTO waybill_schedule VALUES('active',1,NULL,'@hourly',1799046000000000,'',NULL);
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
INSERT INTO waybill_incoming VALUES(1,'ordered','{"Key":"incoming-failed","N":1}',NULL,NULL,NULL,NULL,NULL,1798321356849000,'fire ordered: targets of receiver ordered: find the event''s key: no such account',1799042463700886);
INSERT INTO waybill_incoming VALUES(2,'','{"Key":"incoming-nameless","N":1}',NULL,NULL,NULL,NULL,NULL,1798321356850000,'the event name is empty',1799042463700886);
INSERT INTO waybill_incoming VALUES(3,'ordered','{"Key":"incoming","N":1}',NULL,NULL,NULL,NULL,NULL,1798321358412000,NULL,NULL);
INSERT INTO waybill_incoming VALUES(4,'ordered','{"Key":"incoming","N":2}',NULL,NULL,NULL,NULL,NULL,1798321358421000,NULL,NULL);
INSERT INTO waybill_incoming VALUES(5,'ordered','{"Key":"incoming","N":3}',NULL,NULL,NULL,NULL,NULL,1798321358427000,NULL,NULL);
INSERT INTO waybill_incoming VALUES(6,'targeted','{"Key":"incoming","N":1}',NULL,NULL,NULL,NULL,NULL,1798321358430000,NULL,NULL);
CREATE TABLE waybill_subscription (
    receiver  TEXT    PRIMARY KEY,
    revision  INTEGER NOT NULL, -- a new random number after each change
    lane      TEXT    NOT NULL,
    events    TEXT    NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     INTEGER NOT NULL,
    served_at INTEGER NOT NULL,
    ended     INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_subscription VALUES('ordered',1425874954,'default','{"ordered":"0001-01-01T00:00:00Z"}',1799042400005556,1799042400005556,0);
INSERT INTO waybill_subscription VALUES('plain',832143341,'default','{"plain":"0001-01-01T00:00:00Z"}',1799042400033664,1799042400033664,0);
INSERT INTO waybill_subscription VALUES('targeted',658822670,'default','{"targeted":"0001-01-01T00:00:00Z"}',1799042400008183,1799042400008183,0);
CREATE TABLE waybill_watch (
    receiver   TEXT    NOT NULL,
    kind       TEXT    NOT NULL, -- what the check looks for: missed or unordered
    event      TEXT    NOT NULL,
    names      TEXT    NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id INTEGER NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_watch VALUES('bystander','missed','bystander','["bystander"]',15);
INSERT INTO waybill_watch VALUES('ordered','missed','ordered','["ordered"]',15);
INSERT INTO waybill_watch VALUES('ordered','unordered','ordered','["ordered"]',15);
INSERT INTO waybill_watch VALUES('plain','missed','plain','["plain"]',15);
INSERT INTO waybill_watch VALUES('time','missed','time','["time"]',15);
CREATE TABLE waybill_missed (
    receiver    TEXT    NOT NULL,
    kind        TEXT    NOT NULL,
    event_id    INTEGER NOT NULL,
    event       TEXT    NOT NULL,
    recorded_at INTEGER NOT NULL,
    confirmed   INTEGER NOT NULL, -- 0: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_missed VALUES('bystander','missed',15,'bystander',1799042403684812,1);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',5);
INSERT INTO sqlite_sequence VALUES('waybill_event',23);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',34);
INSERT INTO sqlite_sequence VALUES('waybill_history',10);
INSERT INTO sqlite_sequence VALUES('waybill_incoming',6);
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
