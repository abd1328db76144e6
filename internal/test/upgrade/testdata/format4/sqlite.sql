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
INSERT INTO waybill_event VALUES(1,'d1acad03-43bb-4249-8eb9-f827c6591446','order',2,'{"ID":1}','{"tenant":"ü"}',1798269767439548,1000000000123456,'order-1','checkout',NULL,NULL,3600);
INSERT INTO waybill_event VALUES(2,'dbd32be6-c390-4548-a3c0-97ea3d48d3e4','order',2,'{"ID":1}',NULL,1798269767441585,NULL,NULL,'dbd32be6-c390-4548-a3c0-97ea3d48d3e4',NULL,'import',NULL);
INSERT INTO waybill_event VALUES(3,'6e0b6d74-7eff-4f4f-96bd-5fb67108ce35','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798269767471689,NULL,NULL,'checkout',1,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'f0e0b495-a85f-4ced-9586-5aa3f3950fcc','ledger',1,'{"Key":"blocked","N":1}',NULL,1799042400000172,NULL,NULL,'f0e0b495-a85f-4ced-9586-5aa3f3950fcc',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'ac4f70f8-288f-41d2-a27c-5ffc9d4481db','ledger',1,'{"Key":"blocked","N":2}',NULL,1799042400002111,NULL,NULL,'ac4f70f8-288f-41d2-a27c-5ffc9d4481db',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(6,'990d8c0b-788a-4a8a-9a9b-2101b79c7fc4','ledger',1,'{"Key":"blocked","N":3}',NULL,1799042400008235,NULL,NULL,'990d8c0b-788a-4a8a-9a9b-2101b79c7fc4',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(7,'b8dea4eb-3d2f-4811-86b3-1e576fc4c715','ledger',1,'{"Key":"blocked","N":4}',NULL,1799042400010155,NULL,NULL,'b8dea4eb-3d2f-4811-86b3-1e576fc4c715',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(8,'0d875303-1ea4-4325-a1d9-4a07fbdb747a','ledger',1,'{"Key":"backoff","N":1}',NULL,1799042400566278,NULL,NULL,'0d875303-1ea4-4325-a1d9-4a07fbdb747a',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(9,'76e2a671-5fac-46d9-b561-1a7e76c6a59c','ledger',1,'{"Key":"backoff","N":2}',NULL,1799042400570434,NULL,NULL,'76e2a671-5fac-46d9-b561-1a7e76c6a59c',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(10,'d34cd79e-110a-4398-bfde-3cc3385f65ca','ledger',1,'{"Key":"backoff","N":3}',NULL,1799042400576256,NULL,NULL,'d34cd79e-110a-4398-bfde-3cc3385f65ca',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(11,'9f19c0b9-61f7-44be-9cee-fe7c40ee0ac5','ledger',1,'{"Key":"running","N":1}',NULL,1799042400860315,NULL,NULL,'9f19c0b9-61f7-44be-9cee-fe7c40ee0ac5',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(12,'3c295fda-772f-4595-8042-8d5e683cd6cd','ledger',1,'{"Key":"running","N":2}',NULL,1799042400864765,NULL,NULL,'3c295fda-772f-4595-8042-8d5e683cd6cd',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(13,'9d550d55-6c22-4ca5-8cc4-5d3f014af068','ledger',1,'{"Key":"running","N":3}',NULL,1799042400868535,NULL,NULL,'9d550d55-6c22-4ca5-8cc4-5d3f014af068',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(14,'9eb4adc1-79eb-443e-85fb-84413078d600','ledger',1,'{"Key":"queued","N":1}',NULL,1799042401132185,NULL,NULL,'9eb4adc1-79eb-443e-85fb-84413078d600',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(15,'ad699e34-6943-4861-af7e-bc5b9b8adb19','ledger',1,'{"Key":"queued","N":2}',NULL,1799042401136190,NULL,NULL,'ad699e34-6943-4861-af7e-bc5b9b8adb19',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(16,'1035136b-e3c5-46ef-8fed-e58140f7b7c3','ledger',1,'{"Key":"queued","N":3}',NULL,1799042401138781,NULL,NULL,'1035136b-e3c5-46ef-8fed-e58140f7b7c3',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(17,'abcd7d4e-ee91-4a7f-80c2-145722ff8fab','ledger',1,'{"Key":"unseen","N":1}',NULL,1799042401404856,NULL,NULL,'abcd7d4e-ee91-4a7f-80c2-145722ff8fab',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(18,'ec50a683-631a-42b6-b81e-3e0c9a72a6fd','ledger',1,'{"Key":"unseen","N":2}',NULL,1799042401412265,NULL,NULL,'ec50a683-631a-42b6-b81e-3e0c9a72a6fd',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(19,'a63c9273-c0c6-4a74-a06e-f926e433d443','ledger',1,'{"Key":"unseen","N":3}',NULL,1799042401414879,NULL,NULL,'a63c9273-c0c6-4a74-a06e-f926e433d443',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(20,'9b70b625-fca9-467f-96a6-cac71ddeb5c6','mail',1,'{"Key":"acme","N":1}',NULL,1799042401418471,NULL,NULL,'9b70b625-fca9-467f-96a6-cac71ddeb5c6',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(21,'de58a9d7-a9df-47aa-8406-17bae00d44d4','mail',1,'{"Key":"acme","N":2}',NULL,1799042401421554,NULL,NULL,'de58a9d7-a9df-47aa-8406-17bae00d44d4',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(22,'4251cb56-4e57-4f61-9325-ada6a230a1a5','mail',1,'{"Key":"acme","N":3}',NULL,1799042401424150,NULL,NULL,'4251cb56-4e57-4f61-9325-ada6a230a1a5',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(23,'a6492c3e-a255-4897-a2fb-26243a175c3d','waybill.action',1,'{"action":"limit","by":"ann","filter":{"receiver":"mail","target":"vip","rate_per_second":100}}',NULL,1799042401973059,NULL,NULL,'a6492c3e-a255-4897-a2fb-26243a175c3d',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(24,'173737ed-67c4-4bc7-bff4-fb6ed2dd96c6','mail',1,'{"Key":"vip","N":1}',NULL,1799042401975503,NULL,NULL,'173737ed-67c4-4bc7-bff4-fb6ed2dd96c6',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(25,'62dfc352-7b0a-4e2a-951a-90e24305883c','mail',1,'{"Key":"vip","N":1}',NULL,1799042401988307,NULL,NULL,'62dfc352-7b0a-4e2a-951a-90e24305883c',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(26,'504d759f-dcc8-47d6-9e50-9df0ffa93b55','mail',1,'{"Key":"vip","N":1}',NULL,1799042401992271,NULL,NULL,'504d759f-dcc8-47d6-9e50-9df0ffa93b55',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(27,'177fa59d-3bbe-4280-96e3-ccb017bb24b3','export',1,'{"Key":"all","N":1}',NULL,1799042402002894,NULL,NULL,'177fa59d-3bbe-4280-96e3-ccb017bb24b3',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(28,'93db8d90-78c3-4ce3-b674-f5a460f198e8','export',1,'{"Key":"all","N":2}',NULL,1799042402012272,NULL,NULL,'93db8d90-78c3-4ce3-b674-f5a460f198e8',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(29,'b6e5e284-8d79-4631-96c9-88231c1f657b','export',1,'{"Key":"all","N":3}',NULL,1799042402013933,NULL,NULL,'b6e5e284-8d79-4631-96c9-88231c1f657b',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(30,'dc606d10-cabe-46ff-a6fb-dbbc33c0f934','waybill.action',1,'{"action":"limit","by":"ann","filter":{"receiver":"export","rate_per_second":0.0002777777777777778}}',NULL,1799042402026363,NULL,NULL,'dc606d10-cabe-46ff-a6fb-dbbc33c0f934',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(31,'23928805-16e6-439c-85fa-2c9efcb946d0','tick',1,'{}',NULL,1799042402576497,1799042400000000,NULL,'23928805-16e6-439c-85fa-2c9efcb946d0',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(32,'ed9380a6-293f-415c-a86c-eff798e00859','tick',1,'{}',NULL,1799042402580573,1799042400000000,NULL,'ed9380a6-293f-415c-a86c-eff798e00859',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(33,'35169969-7b12-45c3-882e-83654f4d05ff','tick',1,'{}',NULL,1799042402583449,1799042400000000,NULL,'35169969-7b12-45c3-882e-83654f4d05ff',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(34,'38d11eb3-f2e7-413b-9b17-9249ba547bc2','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"7fa9e2c1-cb16-46de-b47b-fa05c6e3d030\",\"type\":\"user:create\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798269770201672,NULL,'asynq:12913849427335201273017982697702012814718174','38d11eb3-f2e7-413b-9b17-9249ba547bc2',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(35,'75a2cce3-439e-4859-902f-d3ea4cc6d269','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"63a8509f-9fa0-4ff9-a253-38b29b79948c\",\"type\":\"user:update\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798269770205280,NULL,'asynq:12009423787218498488017982697702054761481353','75a2cce3-439e-4859-902f-d3ea4cc6d269',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(36,'26cea982-e47c-45d8-8d99-90819b511d22','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"5a7bd965-d48b-40bc-8216-59afb276086f\",\"type\":\"user:delete\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798269770210699,NULL,'asynq:05684094890088496770017982697702108374614089','26cea982-e47c-45d8-8d99-90819b511d22',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(37,'bb1fe105-d27d-4a29-8b6f-b47f9f2efbd0','waybill.asynq.default',1,'"AP8gbm8gSlNPTg=="','{"tenant":"ü","waybill-asynq":"{\"id\":\"task-1\",\"type\":\"mail:send\",\"max_retry\":3,\"timeout\":1800000000000,\"id_key\":\"asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63\",\"encoding\":\"base64\"}"}',1798269770219183,NULL,'asynq:08861574740880364223017982697702189091536328','bb1fe105-d27d-4a29-8b6f-b47f9f2efbd0',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(38,'c4369d82-b832-40a2-b449-156ddaf58be8','waybill.rabbitmq',1,'"AP8gbm8gSlNPTg=="','{"body":"base64","headers":"{\"shop\":[\"int32\",7]}","key":"orders","mandatory":"true","message_id":"order-1"}',1798269770229778,NULL,NULL,'c4369d82-b832-40a2-b449-156ddaf58be8',NULL,NULL,NULL);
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798269767439548,1798269767439548,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951869767439548,4951869767439548,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798269767439548,1798269767439548,NULL,'',NULL,NULL,NULL,NULL,'','a','b');
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798269767439548,1798269767439548,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798269767439548,1798269767439548,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798269767439548,1798269767439548,NULL,'relay',1798269767445839,1798269768445839,1798269767445839,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798269767439548,1798269767439548,NULL,'worker',1798269767457794,1798269768457794,1798269767456209,1798269767457794,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798269767439548,1798269767439548,NULL,'relay',1798269767475489,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951869767491461,1798269767439548,NULL,'relay',1798269767484028,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798269767503885,1798269767439548,NULL,'worker',1798269767500724,NULL,1798269767496023,1798269767500724,'timeout',NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951869767522448,1798269767439548,NULL,'worker',1798269767520133,NULL,1798269767515354,1798269767520133,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798269767535339,1798269767439548,1798269767535339,'worker',1798269767532797,NULL,1798269767531544,1798269767532797,'429',NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,6,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','pending',0,0,20,125299853291477452,1799042400008235,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(20,7,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','pending',0,0,20,125299853291477452,1799042400010155,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(21,8,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',1,1,20,1799046000852267,1799042400566278,NULL,'worker',1799042400846009,NULL,1799042400580931,1799042400846009,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(22,9,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',0,0,20,114395887406510083,1799042400570434,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(23,10,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',0,0,20,114395887406510083,1799042400576256,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(24,11,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','claimed',0,1,20,1799042400870997,1799042400860315,NULL,'worker',1799042401129774,1799042461129774,1799042400870997,1799042401129774,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(25,12,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','pending',0,0,20,149785915000665849,1799042400864765,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(26,13,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','pending',0,0,20,149785915000665849,1799042400868535,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(27,14,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','claimed',0,0,20,1799042401144987,1799042401132185,NULL,'relay',1799042401144987,1799042461144987,1799042401144987,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(28,15,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','pending',0,0,20,155127440901679343,1799042401136190,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(29,16,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','pending',0,0,20,155127440901679343,1799042401138781,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(30,17,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401404856,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(31,18,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401412265,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(32,19,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401414879,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(34,21,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','pending',0,0,20,132256831927066953,1799042401421554,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(35,22,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','pending',0,0,20,132256831927066953,1799042401424150,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(36,24,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042401975503,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(37,25,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042401988307,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(38,26,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042401992271,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(40,28,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042402012272,1799042402012272,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(41,29,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042402013933,1799042402013933,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(42,34,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798269770201672,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(43,35,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798269770205280,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(44,36,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798269770210699,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(45,37,'waybill.asynq.default','mail:send',X'adad7aa231b5ad4bb8df16228c7d8a156146adb0cc08dbbde02771c9207758dd','pending',0,0,4,1798269770219183,1798269770219183,NULL,'',NULL,NULL,NULL,NULL,'','asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63',NULL);
INSERT INTO waybill_delivery VALUES(46,38,'waybill.rabbitmq','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,60,1798269770229778,1798269770229778,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798269767439548,'worker',1798269767500724,1798269767496023,1798269767500724,1798269767503885,'126cd155-f39b-53a9-a18c-da142c02be88','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798269767439548,'worker',1798269767520133,1798269767515354,1798269767520133,1798269767522448,'095cd1e1-f2ed-511a-aeaa-1a9f3be7bcc1','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798269767439548,'worker',1798269767532797,1798269767531544,1798269767532797,1798269767535339,'9fd18c7b-1807-5a85-9f2e-6c30d6adbb84','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798269767439548,'worker',1798269767542466,1798269767538012,1798269767542466,1798269767549306,'5c4d7d6b-a734-5a8d-89e0-0188d43e0d6a','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798269767439548,'worker',1798269767555372,1798269767551096,1798269767555372,1798269767559480,'5c4d7d6b-a734-5a8d-89e0-0188d43e0d6a','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798269767439548,'worker',1798269767571198,1798269767562842,1798269767571198,1798269767575496,'0b28b166-3db7-59d2-b2eb-3ea7d963afa7','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798269767439548,'',NULL,NULL,NULL,1798269767579432,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798269767439548,'',NULL,NULL,NULL,1798269767583014,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,4,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','succeeded',1,1,20,1799042400000172,'worker',1799042400288612,1799042400070911,1799042400288612,1799042400292256,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(10,18,5,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','failed',1,1,20,1799042400002111,'worker',1799042400559573,1799042400296120,1799042400559573,1799042400563403,'','no such account',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(11,21,8,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','retry',1,1,20,1799042400566278,'worker',1799042400846009,1799042400580931,1799042400846009,1799042400852267,'','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(12,33,20,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','succeeded',1,1,20,1799042401418471,'worker',1799042401695356,1799042401487092,1799042401695356,1799042401698594,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(13,39,27,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799042402002894,'worker',1799042402296726,1799042402088758,1799042402296726,1799042402298358,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798269720000000,'succeeded',1,0,0,0,NULL,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798269767600854,1798269767600854,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798269767591217,'');
INSERT INTO waybill_pause VALUES('reports','',4951869767593378,'operator','audit',1798269767593378,'');
CREATE TABLE waybill_schema (version INTEGER NOT NULL) STRICT;
INSERT INTO waybill_schema VALUES(4);
INSERT INTO waybill_schema VALUES(5);
CREATE TABLE waybill_flow (
    receiver   TEXT    NOT NULL,
    scope      TEXT    NOT NULL, -- declared, receiver, each_key or key
    held_at    INTEGER NOT NULL, -- of the key; otherwise the first instant of the year 5000
    rules      TEXT    NOT NULL, -- JSON
    changed_at INTEGER NOT NULL,
    seen_at    INTEGER NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow VALUES('export','receiver',95617584000000000,'{"scope":"receiver","rate":0.0002777777777777778,"by":"ann"}',1799042402025980,1799042402025979);
INSERT INTO waybill_flow VALUES('ledger','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400012901,1799042400012901);
INSERT INTO waybill_flow VALUES('mail','declared',95617584000000000,'{"keyed":true,"per_key":{"rate":0.0002777777777777778}}',1799042401426887,1799042401426887);
INSERT INTO waybill_flow VALUES('mail','receiver',95617584000000000,'{}',1799042401972530,1799042401972530);
INSERT INTO waybill_flow VALUES('mail','key',165793202617741241,'{"scope":"key","target":"vip","rate":100,"by":"ann"}',1799042401972530,1799042401972530);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('export',95617584000000000,1799042402304860,1799042402304860,'rate','{"bucket":{"used":0.9999399716666667,"at":"2027-01-04T06:00:02.30486Z"},"not_before":"2027-01-04T07:00:02.088758Z","changed_at":"2027-01-04T06:00:02.02598Z"}');
INSERT INTO waybill_flow_key VALUES('ledger',95617584000000000,1799042401144987,1799042401144987,'','{"changed_at":"2027-01-04T06:00:00.012901Z","blocks":true}');
INSERT INTO waybill_flow_key VALUES('ledger',114395887406510083,1799042400870997,1799046000852267,'order','{"from":22,"head":21}');
INSERT INTO waybill_flow_key VALUES('ledger',125299853291477452,1799042400580931,1799046000580931,'failed','{"from":19,"head":18}');
INSERT INTO waybill_flow_key VALUES('ledger',149785915000665849,1799042400870997,1799042405870997,'order','{"from":24,"head":24,"claimed":[24]}');
INSERT INTO waybill_flow_key VALUES('ledger',155127440901679343,1799042401144987,1799042406144987,'order','{"from":27,"head":27,"claimed":[27]}');
INSERT INTO waybill_flow_key VALUES('mail',95617584000000000,1799042401704777,1799042401704777,'','{"changed_at":"2027-01-04T06:00:01.426887Z"}');
INSERT INTO waybill_flow_key VALUES('mail',132256831927066953,1799042401704777,1799046001487092,'rate','{"from":34,"bucket":{"used":0.9999395319444444,"at":"2027-01-04T06:00:01.704777Z"},"ended":1}');
CREATE TABLE waybill_flow_note (
    id       INTEGER PRIMARY KEY AUTOINCREMENT, -- relays of other processes watch it
    receiver TEXT    NOT NULL,
    held_at  INTEGER NOT NULL,
    noted_at INTEGER NOT NULL,
    first_id INTEGER, -- new held rows have at least this id
    until    INTEGER  -- a run has deferred the key
) STRICT;
INSERT INTO waybill_flow_note VALUES(17,'ledger',129795457829440936,1799042401404856,29,NULL);
INSERT INTO waybill_flow_note VALUES(18,'ledger',129795457829440936,1799042401412265,30,NULL);
INSERT INTO waybill_flow_note VALUES(19,'ledger',129795457829440936,1799042401414879,31,NULL);
INSERT INTO waybill_flow_note VALUES(24,'mail',165793202617741241,1799042401975503,35,NULL);
INSERT INTO waybill_flow_note VALUES(25,'mail',165793202617741241,1799042401988307,36,NULL);
INSERT INTO waybill_flow_note VALUES(26,'mail',165793202617741241,1799042401992271,37,NULL);
INSERT INTO waybill_flow_note VALUES(28,'waybill.asynq.users',167092724860362072,1798269770201672,41,NULL);
INSERT INTO waybill_flow_note VALUES(29,'waybill.asynq.users',167092724860362072,1798269770205280,42,NULL);
INSERT INTO waybill_flow_note VALUES(30,'waybill.asynq.users',167092724860362072,1798269770210699,43,NULL);
CREATE TABLE waybill_schedule (
    name           TEXT    PRIMARY KEY,
    version        INTEGER NOT NULL, -- counts the writes; a write must match it
    fired_for      INTEGER,
    spec           TEXT    NOT NULL, -- of the process that started last
    next_at        INTEGER NOT NULL, -- its first time that has not fired
    former_spec    TEXT    NOT NULL, -- two releases can alternate
    former_next_at INTEGER
) STRICT;
INSERT INTO waybill_schedule VALUES('hourly',2,1799042400000000,'@hourly',1799046000000000,'',NULL);
INSERT INTO waybill_schedule VALUES('interval',2,1799042400000000,'@every 2h',1799049600000000,'',NULL);
INSERT INTO waybill_schedule VALUES('berlin',2,1799042400000000,'CRON_TZ=Europe/Berlin 0 7,8 */2 * 1',1799046000000000,'',NULL);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('waybill_flow_note',30);
INSERT INTO sqlite_sequence VALUES('waybill_event',38);
INSERT INTO sqlite_sequence VALUES('waybill_delivery',46);
INSERT INTO sqlite_sequence VALUES('waybill_history',13);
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
COMMIT;
