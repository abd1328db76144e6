PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE schema_version (
    id         INTEGER PRIMARY KEY AUTOINCREMENT,
    version_id INTEGER NOT NULL,
    is_applied INTEGER NOT NULL,
    tstamp     TIMESTAMP DEFAULT (datetime('now'))
);
INSERT INTO schema_version VALUES(1,0,1,'2026-12-25 05:10:20');
INSERT INTO schema_version VALUES(2,1,1,'2026-12-25 05:10:20');
INSERT INTO schema_version VALUES(3,2,1,'2026-12-25 05:10:20');
INSERT INTO schema_version VALUES(4,3,1,'2026-12-25 05:10:20');
CREATE TABLE event (
    id          INTEGER PRIMARY KEY AUTOINCREMENT,
    name        TEXT    NOT NULL,
    version     INTEGER NOT NULL,
    payload     TEXT    NOT NULL, -- JSON, byte for byte as it was fired
    headers     TEXT,             -- a JSON object of strings
    recorded_at INTEGER NOT NULL
, dedupe_key TEXT, occurred_at INTEGER, correlation_id TEXT, causation_id INTEGER, suppressed_reason TEXT, retention_seconds INTEGER, delete_when TEXT CHECK (delete_when IN ('succeeded', 'settled'))) STRICT;
INSERT INTO event VALUES(1,'order',2,'{"ID":1}','{"tenant":"ü"}',1798175420294798,'order-1',1000000000123456,'checkout',NULL,NULL,3600,NULL);
INSERT INTO event VALUES(2,'order',2,'{"ID":2}',NULL,1798175420321482,NULL,NULL,NULL,NULL,'import',3600,NULL);
INSERT INTO event VALUES(3,'note',1,'{ "b":1.50, "a":"\u0000 é" }',NULL,1798175420339147,NULL,NULL,'checkout',1,NULL,NULL,NULL);
CREATE TABLE delivery (
    id               INTEGER PRIMARY KEY AUTOINCREMENT,
    event_id         INTEGER NOT NULL REFERENCES event (id) ON DELETE CASCADE,
    receiver         TEXT    NOT NULL,
    target           TEXT    NOT NULL DEFAULT '',
    target_digest    BLOB    NOT NULL CHECK (length(target_digest) = 32),
    status           TEXT    NOT NULL DEFAULT 'pending' CHECK (status IN
        ('pending', 'claimed', 'failed', 'succeeded', 'dead', 'orphaned', 'cancelled')),
    attempts         INTEGER NOT NULL DEFAULT 0, -- runs that recorded an outcome
    starts           INTEGER NOT NULL DEFAULT 0, -- runs that were begun
    max_attempts     INTEGER NOT NULL,
    available_at     INTEGER NOT NULL, -- when a relay may claim the row
    due_at           INTEGER NOT NULL, -- when it became owed; a backoff never moves it
    claimed_by       TEXT    NOT NULL DEFAULT '',
    claimed_at       INTEGER,          -- never repeats on a row, never goes back to NULL
    lease_expires_at INTEGER,
    handed_off_at    INTEGER,
    taken_at         INTEGER,
    last_error       TEXT    NOT NULL DEFAULT '',
    settled_at       INTEGER,
    UNIQUE (event_id, receiver, target_digest)
) STRICT;
INSERT INTO delivery VALUES(1,1,'pending','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,7,1798175420294798,1798175420294798,'',NULL,NULL,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(2,1,'queued','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,7,1798175420294798,1798175420294798,'relay',1798175420322582,4951775420322582,1798175420322582,NULL,'',NULL);
INSERT INTO delivery VALUES(3,1,'running','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,1,7,1798175420294798,1798175420294798,'worker',1798175420337424,1798175720337424,1798175420329403,1798175420337424,'',NULL);
INSERT INTO delivery VALUES(4,1,'released','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,7,1798175420294798,1798175420294798,'relay',1798175420343655,1,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(5,1,'delayed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','claimed',0,0,7,1798175420294798,1798175420294798,'relay',1798175420348469,4951775420353437,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(6,1,'retrying','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',1,1,7,1798175420361307,1798175420294798,'worker',1798175420359236,NULL,1798175420357360,1798175420359236,'timeout',NULL);
INSERT INTO delivery VALUES(7,1,'backoff','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',1,1,7,4951775420373381,1798175420294798,'worker',1798175420369426,NULL,1798175420362279,1798175420369426,'503',NULL);
INSERT INTO delivery VALUES(8,1,'deferred','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','failed',0,0,7,1798175420385450,1798175420294798,'worker',1798175420380062,NULL,1798175420377355,1798175420380062,'429',NULL);
INSERT INTO delivery VALUES(9,1,'succeeded','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','succeeded',1,1,7,1798175420294798,1798175420294798,'worker',1798175420412991,NULL,1798175420411539,1798175420412991,'',1798175420414078);
INSERT INTO delivery VALUES(10,1,'failed','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','dead',2,2,7,1798175420397377,1798175420294798,'worker',1798175420405358,NULL,1798175420400825,1798175420405358,'no such customer',1798175420409405);
INSERT INTO delivery VALUES(11,1,'orphaned','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','orphaned',0,0,7,1798175420294798,1798175420294798,'relay',1798175420417338,NULL,1798175420417338,NULL,'receiver "orphaned" is not declared',1798175420421386);
INSERT INTO delivery VALUES(12,1,'cancelled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','cancelled',0,0,7,1798175420294798,1798175420294798,'',NULL,NULL,NULL,NULL,'',1798175420432332);
INSERT INTO delivery VALUES(13,1,'paused','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,5,1798175420294798,1798175420294798,'',NULL,NULL,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(14,1,'scheduled','',X'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855','pending',0,0,5,4951775420294737,4951775420294737,'',NULL,NULL,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(15,1,'targets','Müller',X'a78429899bb825ce667d25d92e2cde488f8a7d6871bb2be7365601cad6b0a8f2','pending',0,0,5,1798175420294798,1798175420294798,'',NULL,NULL,NULL,NULL,'',NULL);
INSERT INTO delivery VALUES(16,1,'targets','o''neil',X'eb1aed4f494ca276a88d3161252e48e0fe703f32666fe44fe4652f660b82cda4','pending',0,0,5,1798175420294798,1798175420294798,'',NULL,NULL,NULL,NULL,'',NULL);
CREATE TABLE lane_pause (
    lane   TEXT    PRIMARY KEY,
    until  INTEGER,
    by     TEXT    NOT NULL,
    reason TEXT    NOT NULL,
    since  INTEGER NOT NULL
) STRICT;
INSERT INTO lane_pause VALUES('mail',NULL,'operator','maintenance',1798175420425364);
INSERT INTO lane_pause VALUES('reports',4951775420429368,'operator','audit',1798175420429368);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('schema_version',4);
INSERT INTO sqlite_sequence VALUES('event',3);
INSERT INTO sqlite_sequence VALUES('delivery',16);
CREATE INDEX delivery_due ON delivery (receiver, available_at, id)
    WHERE status IN ('pending', 'failed');
CREATE INDEX delivery_claimed ON delivery (id)
    WHERE status = 'claimed';
CREATE UNIQUE INDEX event_dedupe_key ON event (dedupe_key) WHERE dedupe_key IS NOT NULL;
COMMIT;
