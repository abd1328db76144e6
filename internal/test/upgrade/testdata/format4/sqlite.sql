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
INSERT INTO waybill_event VALUES(1,'63c2d4f1-bced-44db-ae74-0d7a4c823932','order',2,'{"ID":1}','{"tenant":"ü"}',1798268083689441,1000000000123456,'order-1','checkout',NULL,NULL,3600);
INSERT INTO waybill_event VALUES(2,'1d3800d0-f686-4e5d-b7df-014fc5a91579','order',2,'{"ID":1}',NULL,1798268083699606,NULL,NULL,'1d3800d0-f686-4e5d-b7df-014fc5a91579',NULL,'import',NULL);
INSERT INTO waybill_event VALUES(3,'fd49f701-5b5b-4cb0-b53f-dbf5e17efee0','note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798268083722579,NULL,NULL,'checkout',1,NULL,NULL);
INSERT INTO waybill_event VALUES(4,'bc25d43f-6b97-4744-be9a-3dcd158c36c5','ledger',1,'{"Key":"blocked","N":1}',NULL,1799042400000072,NULL,NULL,'bc25d43f-6b97-4744-be9a-3dcd158c36c5',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(5,'83edc515-9506-480d-997d-a1f8fa9cae01','ledger',1,'{"Key":"blocked","N":2}',NULL,1799042400009372,NULL,NULL,'83edc515-9506-480d-997d-a1f8fa9cae01',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(6,'2cbd7406-eafc-4a72-a11c-a8467e035ee1','ledger',1,'{"Key":"blocked","N":3}',NULL,1799042400015276,NULL,NULL,'2cbd7406-eafc-4a72-a11c-a8467e035ee1',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(7,'15156727-cd27-4d58-8355-f17a63103de8','ledger',1,'{"Key":"blocked","N":4}',NULL,1799042400017548,NULL,NULL,'15156727-cd27-4d58-8355-f17a63103de8',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(8,'0fec2578-6331-4b62-a765-b24d646578a2','ledger',1,'{"Key":"backoff","N":1}',NULL,1799042400583227,NULL,NULL,'0fec2578-6331-4b62-a765-b24d646578a2',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(9,'f31c8c96-bfff-4ed7-bc2c-63eb45bd8e4f','ledger',1,'{"Key":"backoff","N":2}',NULL,1799042400594798,NULL,NULL,'f31c8c96-bfff-4ed7-bc2c-63eb45bd8e4f',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(10,'e3c51b3e-b60d-44ef-8e50-9755e3455c88','ledger',1,'{"Key":"backoff","N":3}',NULL,1799042400606003,NULL,NULL,'e3c51b3e-b60d-44ef-8e50-9755e3455c88',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(11,'cf76aff9-945b-435c-9dfd-7a87d182cdd9','ledger',1,'{"Key":"running","N":1}',NULL,1799042400882727,NULL,NULL,'cf76aff9-945b-435c-9dfd-7a87d182cdd9',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(12,'a1418ede-9a5e-42ca-af3e-8d2493176e0c','ledger',1,'{"Key":"running","N":2}',NULL,1799042400885949,NULL,NULL,'a1418ede-9a5e-42ca-af3e-8d2493176e0c',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(13,'9ae69867-2d26-48ba-b531-c4a981dba08c','ledger',1,'{"Key":"running","N":3}',NULL,1799042400893224,NULL,NULL,'9ae69867-2d26-48ba-b531-c4a981dba08c',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(14,'712730a2-170b-41e7-9620-8723fb52126d','ledger',1,'{"Key":"queued","N":1}',NULL,1799042401161669,NULL,NULL,'712730a2-170b-41e7-9620-8723fb52126d',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(15,'ff49e530-bdb4-4d64-9a88-3f043ae211bc','ledger',1,'{"Key":"queued","N":2}',NULL,1799042401166936,NULL,NULL,'ff49e530-bdb4-4d64-9a88-3f043ae211bc',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(16,'2c27d295-6038-4057-8331-247c7bce7d40','ledger',1,'{"Key":"queued","N":3}',NULL,1799042401171540,NULL,NULL,'2c27d295-6038-4057-8331-247c7bce7d40',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(17,'a0acb25a-a6cc-41bd-a9a6-b5cfab5058c1','ledger',1,'{"Key":"unseen","N":1}',NULL,1799042401439283,NULL,NULL,'a0acb25a-a6cc-41bd-a9a6-b5cfab5058c1',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(18,'c555cdfe-83e0-4c57-9505-4355f792e9ab','ledger',1,'{"Key":"unseen","N":2}',NULL,1799042401445116,NULL,NULL,'c555cdfe-83e0-4c57-9505-4355f792e9ab',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(19,'fe69a2c2-9ae5-4a4a-858e-49828f08a2bc','ledger',1,'{"Key":"unseen","N":3}',NULL,1799042401449200,NULL,NULL,'fe69a2c2-9ae5-4a4a-858e-49828f08a2bc',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(20,'c7a7d299-92fa-4898-aaf3-86490000bc18','mail',1,'{"Key":"acme","N":1}',NULL,1799042401453298,NULL,NULL,'c7a7d299-92fa-4898-aaf3-86490000bc18',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(21,'8836309c-b1ef-4b75-9cba-a1a6c1cf421f','mail',1,'{"Key":"acme","N":2}',NULL,1799042401457271,NULL,NULL,'8836309c-b1ef-4b75-9cba-a1a6c1cf421f',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(22,'99513f20-1527-4538-9954-d6a52d217493','mail',1,'{"Key":"acme","N":3}',NULL,1799042401461048,NULL,NULL,'99513f20-1527-4538-9954-d6a52d217493',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(23,'160929de-fb6b-4b62-9173-b46fc62c8032','waybill.action',1,'{"action":"limit","by":"ann","filter":{"receiver":"mail","target":"vip","rate_per_second":100}}',NULL,1799042402343173,NULL,NULL,'160929de-fb6b-4b62-9173-b46fc62c8032',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(24,'8925265e-09cd-469c-bc42-06d3df9a50fe','mail',1,'{"Key":"vip","N":1}',NULL,1799042402348673,NULL,NULL,'8925265e-09cd-469c-bc42-06d3df9a50fe',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(25,'1ca7df83-ddf9-4266-9443-35af7bdad58e','mail',1,'{"Key":"vip","N":1}',NULL,1799042402361321,NULL,NULL,'1ca7df83-ddf9-4266-9443-35af7bdad58e',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(26,'a78deaef-9fd6-4d48-9b62-1561072cbdd0','mail',1,'{"Key":"vip","N":1}',NULL,1799042402367312,NULL,NULL,'a78deaef-9fd6-4d48-9b62-1561072cbdd0',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(27,'7c05246e-724d-4059-aee3-0988374acf58','export',1,'{"Key":"all","N":1}',NULL,1799042402372713,NULL,NULL,'7c05246e-724d-4059-aee3-0988374acf58',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(28,'2e88d89b-c3c4-418c-bdde-ef11751bbe76','export',1,'{"Key":"all","N":2}',NULL,1799042402378576,NULL,NULL,'2e88d89b-c3c4-418c-bdde-ef11751bbe76',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(29,'01d43c02-72a0-46ce-b812-d033616f0c64','export',1,'{"Key":"all","N":3}',NULL,1799042402384634,NULL,NULL,'01d43c02-72a0-46ce-b812-d033616f0c64',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(30,'58c414a9-cbcd-41f4-b21b-c13768b5db76','waybill.action',1,'{"action":"limit","by":"ann","filter":{"receiver":"export","rate_per_second":0.0002777777777777778}}',NULL,1799042402398634,NULL,NULL,'58c414a9-cbcd-41f4-b21b-c13768b5db76',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(31,'174358e4-549e-485f-b28b-3e8d9153888d','tick',1,'{}',NULL,1799042402981141,1799042400000000,NULL,'174358e4-549e-485f-b28b-3e8d9153888d',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(32,'208d84e3-dd9c-4236-8d03-8f523c21a1d6','tick',1,'{}',NULL,1799042402985881,1799042400000000,NULL,'208d84e3-dd9c-4236-8d03-8f523c21a1d6',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(33,'12920e84-da1e-4004-98e3-200136eb8f7e','tick',1,'{}',NULL,1799042402989923,1799042400000000,NULL,'12920e84-da1e-4004-98e3-200136eb8f7e',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(34,'727a2fa5-6ae3-4029-aaa0-ed0b90fb3b19','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"e7977c8c-0fc2-4999-99ba-ad48d0a2e693\",\"type\":\"user:create\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798268086876382,NULL,'asynq:00251489750546303162017982680868762854808818','727a2fa5-6ae3-4029-aaa0-ed0b90fb3b19',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(35,'6661aab0-efd6-49a9-993c-ce859ca64d98','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"cf8e28cd-5e30-4bd9-bf99-e2b7790a7f53\",\"type\":\"user:update\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798268086883585,NULL,'asynq:12083343056695085348017982680868830655035369','6661aab0-efd6-49a9-993c-ce859ca64d98',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(36,'3e6badfd-d032-4848-b7f5-07e454db01ee','waybill.asynq.users',1,'""','{"waybill-asynq":"{\"id\":\"2a805a27-754c-4733-b162-5897e8f19bd7\",\"type\":\"user:delete\",\"max_retry\":25,\"timeout\":1800000000000,\"encoding\":\"text\",\"key\":\"ada\",\"blocks\":true}"}',1798268086891623,NULL,'asynq:17717665444997845296017982680868914134597504','3e6badfd-d032-4848-b7f5-07e454db01ee',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(37,'6669b160-0295-487b-97d0-66498f84690f','waybill.asynq.default',1,'"AP8gbm8gSlNPTg=="','{"tenant":"ü","waybill-asynq":"{\"id\":\"task-1\",\"type\":\"mail:send\",\"max_retry\":3,\"timeout\":1800000000000,\"id_key\":\"asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63\",\"encoding\":\"base64\"}"}',1798268086901992,NULL,'asynq:08861574740880364223017982680869007357354535','6669b160-0295-487b-97d0-66498f84690f',NULL,NULL,NULL);
INSERT INTO waybill_event VALUES(38,'cbf0f23e-d14d-4e53-abd5-d90bac0faae9','waybill.rabbitmq',1,'"AP8gbm8gSlNPTg=="','{"body":"base64","headers":"{\"shop\":[\"int32\",7]}","key":"orders","mandatory":"true","message_id":"order-1"}',1798268086917817,NULL,NULL,'cbf0f23e-d14d-4e53-abd5-d90bac0faae9',NULL,NULL,NULL);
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
INSERT INTO waybill_delivery VALUES(1,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798268083689441,1798268083689441,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(2,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951868083689441,4951868083689441,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(3,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,20,1798268083689441,1798268083689441,NULL,'',NULL,NULL,NULL,NULL,'','a','b');
INSERT INTO waybill_delivery VALUES(4,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,20,1798268083689441,1798268083689441,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(5,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798268083689441,1798268083689441,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(6,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,20,1798268083689441,1798268083689441,NULL,'relay',1798268083703884,1798268084703884,1798268083703884,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(7,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,20,1798268083689441,1798268083689441,NULL,'worker',1798268083717208,1798268084717208,1798268083710274,1798268083717208,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(8,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798268083689441,1798268083689441,NULL,'relay',1798268083735732,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(9,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,4951868083744501,1798268083689441,NULL,'relay',1798268083742262,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,1798268083767484,1798268083689441,NULL,'worker',1798268083757588,NULL,1798268083751955,1798268083757588,'timeout',NULL,NULL);
INSERT INTO waybill_delivery VALUES(11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',1,1,20,4951868083788431,1798268083689441,NULL,'worker',1798268083779635,NULL,1798268083772239,1798268083779635,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1798268083807489,1798268083689441,1798268083807489,'worker',1798268083800754,NULL,1798268083796397,1798268083800754,'429',NULL,NULL);
INSERT INTO waybill_delivery VALUES(19,6,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','pending',0,0,20,125299853291477452,1799042400015276,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(20,7,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','pending',0,0,20,125299853291477452,1799042400017548,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(21,8,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',1,1,20,1799046000878802,1799042400583227,NULL,'worker',1799042400875230,NULL,1799042400610424,1799042400875230,'503',NULL,NULL);
INSERT INTO waybill_delivery VALUES(22,9,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',0,0,20,114395887406510083,1799042400594798,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(23,10,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','pending',0,0,20,114395887406510083,1799042400606003,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(24,11,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','claimed',0,1,20,1799042400896791,1799042400882727,NULL,'worker',1799042401159122,1799042461159122,1799042400896791,1799042401159122,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(25,12,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','pending',0,0,20,149785915000665849,1799042400885949,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(26,13,'ledger','running',X'c071cf5f5ed6f884cc70155b6f05f755fd46a302d05e4261b7e92ce878bbfed8','pending',0,0,20,149785915000665849,1799042400893224,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(27,14,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','claimed',0,0,20,1799042401177865,1799042401161669,NULL,'relay',1799042401177865,1799042461177865,1799042401177865,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(28,15,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','pending',0,0,20,155127440901679343,1799042401166936,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(29,16,'ledger','queued',X'd36be6494248ee06ac18f38ea1119dfe4699fdcfcbbcc30a2e4f1ccbce68dfac','pending',0,0,20,155127440901679343,1799042401171540,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(30,17,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401439283,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(31,18,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401445116,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(32,19,'ledger','unseen',X'796c985cc82da7e0cb4bfcb45d43c893fbd29b79e7602fb7cb595b153aef731c','pending',0,0,20,129795457829440936,1799042401449200,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(34,21,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','pending',0,0,20,132256831927066953,1799042401457271,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(35,22,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','pending',0,0,20,132256831927066953,1799042401461048,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(36,24,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042402348673,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(37,25,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042402361321,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(38,26,'mail','vip',X'f9505a739a8fb8e851942c3f973d4bbb2d4c4743a6b633090abf2f2be035d572','pending',0,0,20,165793202617741241,1799042402367312,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(40,28,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042402378576,1799042402378576,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(41,29,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,20,1799042402384634,1799042402384634,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(42,34,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798268086876382,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(43,35,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798268086883585,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(44,36,'waybill.asynq.users','ada',X'fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029','pending',0,0,26,167092724860362072,1798268086891623,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
INSERT INTO waybill_delivery VALUES(45,37,'waybill.asynq.default','mail:send',X'adad7aa231b5ad4bb8df16228c7d8a156146adb0cc08dbbde02771c9207758dd','pending',0,0,4,1798268086901992,1798268086901992,NULL,'',NULL,NULL,NULL,NULL,'','asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63',NULL);
INSERT INTO waybill_delivery VALUES(46,38,'waybill.rabbitmq','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,60,1798268086917817,1798268086917817,NULL,'',NULL,NULL,NULL,NULL,'',NULL,NULL);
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
INSERT INTO waybill_history VALUES(1,10,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798268083689441,'worker',1798268083757588,1798268083751955,1798268083757588,1798268083767484,'2a84f06c-2e10-5155-9c9f-fe34f8f9a17e','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(2,11,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798268083689441,'worker',1798268083779635,1798268083772239,1798268083779635,1798268083788431,'12bea955-96cb-51d3-84e0-d286f8209b41','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(3,12,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','deferred',0,0,20,1798268083689441,'worker',1798268083800754,1798268083796397,1798268083800754,1798268083807489,'1ee43f78-0e5e-54b0-b659-773cd1bc5de9','429',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(4,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','retry',1,1,20,1798268083689441,'worker',1798268083819619,1798268083811878,1798268083819619,1798268083823483,'d9c1c65c-0720-5f45-998b-b5100ff64abd','timeout',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(5,14,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',2,2,20,1798268083689441,'worker',1798268083829088,1798268083827436,1798268083829088,1798268083830363,'d9c1c65c-0720-5f45-998b-b5100ff64abd','no such customer',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(6,13,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1798268083689441,'worker',1798268083840799,1798268083833939,1798268083840799,1798268083843377,'60c38d7f-0bfd-53a6-a4f7-748a24803309','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(7,15,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798268083689441,'',NULL,NULL,NULL,1798268083845361,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(8,16,1,'withdrawn','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,20,1798268083689441,'',NULL,NULL,NULL,1798268083854513,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(9,17,4,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','succeeded',1,1,20,1799042400000072,'worker',1799042400295578,1799042400084196,1799042400295578,1799042400299756,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(10,18,5,'ledger','blocked',X'6973dddd3ef9cb6a2932702f31777faad9c9bf3124d147a84f31aadb6d139546','failed',1,1,20,1799042400009372,'worker',1799042400573768,1799042400306979,1799042400573768,1799042400577814,'','no such account',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(11,21,8,'ledger','backoff',X'42b6c4780790021c528e8e86584f96838fd197d84e8d56ca6d7b59e2538c5a90','retry',1,1,20,1799042400583227,'worker',1799042400875230,1799042400610424,1799042400875230,1799042400878802,'','503',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(12,33,20,'mail','acme',X'822b33ad87c148a0a20a5ba7cd5ebcaa68d36a18e7aad165554903f52ca82757','succeeded',1,1,20,1799042401453298,'worker',1799042401760457,1799042401527282,1799042401760457,1799042401953509,'','',NULL,NULL,NULL);
INSERT INTO waybill_history VALUES(13,39,27,'export','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,20,1799042402372713,'worker',1799042402688674,1799042402471967,1799042402688674,1799042402697268,'','',NULL,NULL,NULL);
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
INSERT INTO waybill_tally VALUES(1798268040000000,'succeeded',1,0,0,0,NULL,NULL);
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
INSERT INTO waybill_process VALUES('worker','worker','',1798268083872698,1798268083872698,'["default"]','["running"]',0,0,'','null');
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
INSERT INTO waybill_pause VALUES('mail','paused',NULL,'operator','maintenance',1798268083863698,'');
INSERT INTO waybill_pause VALUES('reports','',4951868083866228,'operator','audit',1798268083866228,'');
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
INSERT INTO waybill_flow VALUES('export','receiver',95617584000000000,'{"scope":"receiver","rate":0.0002777777777777778,"by":"ann"}',1799042402398188,1799042402398187);
INSERT INTO waybill_flow VALUES('ledger','declared',95617584000000000,'{"keyed":true,"ordered":true}',1799042400026085,1799042400026085);
INSERT INTO waybill_flow VALUES('mail','declared',95617584000000000,'{"keyed":true,"per_key":{"rate":0.0002777777777777778}}',1799042401469595,1799042401469595);
INSERT INTO waybill_flow VALUES('mail','receiver',95617584000000000,'{}',1799042402342645,1799042402342645);
INSERT INTO waybill_flow VALUES('mail','key',165793202617741241,'{"scope":"key","target":"vip","rate":100,"by":"ann"}',1799042402342645,1799042402342645);
CREATE TABLE waybill_flow_key (
    receiver   TEXT    NOT NULL,
    held_at    INTEGER NOT NULL, -- the first instant of the year 5000: the receiver's own row
    written_at INTEGER NOT NULL,
    turn_at    INTEGER NOT NULL,
    waits      TEXT    NOT NULL,
    state      TEXT    NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at)
) STRICT, WITHOUT ROWID;
INSERT INTO waybill_flow_key VALUES('export',95617584000000000,1799042402707785,1799042402707785,'rate','{"bucket":{"used":0.999934495,"at":"2027-01-04T06:00:02.707785Z"},"not_before":"2027-01-04T07:00:02.471967Z","changed_at":"2027-01-04T06:00:02.398188Z"}');
INSERT INTO waybill_flow_key VALUES('ledger',95617584000000000,1799042401177865,1799042401177865,'','{"changed_at":"2027-01-04T06:00:00.026085Z","blocks":true}');
INSERT INTO waybill_flow_key VALUES('ledger',114395887406510083,1799042400896791,1799046000878802,'order','{"from":22,"head":21}');
INSERT INTO waybill_flow_key VALUES('ledger',125299853291477452,1799042400610424,1799046000610424,'failed','{"from":19,"head":18}');
INSERT INTO waybill_flow_key VALUES('ledger',149785915000665849,1799042400896791,1799042405896791,'order','{"from":24,"head":24,"claimed":[24]}');
INSERT INTO waybill_flow_key VALUES('ledger',155127440901679343,1799042401177865,1799042406177865,'order','{"from":27,"head":27,"claimed":[27]}');
INSERT INTO waybill_flow_key VALUES('mail',95617584000000000,1799042402053084,1799042402053084,'','{"changed_at":"2027-01-04T06:00:01.469595Z"}');
INSERT INTO waybill_flow_key VALUES('mail',132256831927066953,1799042402053084,1799046001527283,'rate','{"from":34,"bucket":{"used":0.9998539438888889,"at":"2027-01-04T06:00:02.053084Z"},"ended":1}');
CREATE TABLE waybill_flow_note (
    id       INTEGER PRIMARY KEY AUTOINCREMENT, -- relays of other processes watch it
    receiver TEXT    NOT NULL,
    held_at  INTEGER NOT NULL,
    noted_at INTEGER NOT NULL,
    first_id INTEGER, -- new held rows have at least this id
    until    INTEGER  -- a run has deferred the key
) STRICT;
INSERT INTO waybill_flow_note VALUES(17,'ledger',129795457829440936,1799042401439283,29,NULL);
INSERT INTO waybill_flow_note VALUES(18,'ledger',129795457829440936,1799042401445116,30,NULL);
INSERT INTO waybill_flow_note VALUES(19,'ledger',129795457829440936,1799042401449200,31,NULL);
INSERT INTO waybill_flow_note VALUES(24,'mail',165793202617741241,1799042402348673,35,NULL);
INSERT INTO waybill_flow_note VALUES(25,'mail',165793202617741241,1799042402361321,36,NULL);
INSERT INTO waybill_flow_note VALUES(26,'mail',165793202617741241,1799042402367312,37,NULL);
INSERT INTO waybill_flow_note VALUES(28,'waybill.asynq.users',167092724860362072,1798268086876382,41,NULL);
INSERT INTO waybill_flow_note VALUES(29,'waybill.asynq.users',167092724860362072,1798268086883585,42,NULL);
INSERT INTO waybill_flow_note VALUES(30,'waybill.asynq.users',167092724860362072,1798268086891623,43,NULL);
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
