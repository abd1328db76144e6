CREATE TABLE IF NOT EXISTS waybill_event (
    id             BIGINT         NOT NULL AUTO_INCREMENT PRIMARY KEY,
    uid            BINARY(36)     NOT NULL,
    name           VARBINARY(255) NOT NULL,
    version        INT            NOT NULL,
    payload        LONGBLOB,
    headers        LONGBLOB,
    recorded_at    BIGINT         NOT NULL,
    occurred_at    BIGINT,
    not_before     BIGINT,
    dedupe_key     VARBINARY(255),
    correlation_id VARBINARY(255) NOT NULL,
    causation_id   BIGINT,
    suppressed     LONGBLOB,
    keep_seconds   BIGINT,
    session_id     BIGINT UNSIGNED,
    payload_keep   BIGINT AS (IF(payload IS NULL, NULL, keep_seconds)) STORED,
    KEY by_dedupe_key (dedupe_key),
    KEY by_keep (payload_keep),
    KEY by_cause (causation_id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_delivery (
    id               BIGINT          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    event_id         BIGINT          NOT NULL,
    receiver         VARBINARY(300)  NOT NULL,
    target           LONGBLOB        NOT NULL,
    status           VARBINARY(7)    NOT NULL DEFAULT 'pending',
    attempts         INT             NOT NULL DEFAULT 0,
    starts           INT             NOT NULL DEFAULT 0,
    max_attempts     INT             NOT NULL,
    available_at     BIGINT          NOT NULL,
    due_at           BIGINT          NOT NULL,
    deferred_at      BIGINT,
    claimed_by       VARBINARY(2048) NOT NULL DEFAULT X'',
    claimed_at       BIGINT,
    lease_expires_at BIGINT,
    enqueued_at      BIGINT,
    taken_at         BIGINT,
    cancelled_at     BIGINT,
    last_error       VARBINARY(2048) NOT NULL DEFAULT X'',
    unique_key_1     VARBINARY(255),
    unique_key_2     VARBINARY(255),
    session_id       BIGINT UNSIGNED,
    retrying         BOOL AS (status = _binary'pending' AND LENGTH(last_error) > 0) STORED,
    KEY by_due (status, receiver, available_at),
    KEY by_event (event_id),
    KEY by_retry (retrying, receiver, available_at),
    KEY by_unique_key_1 (unique_key_1),
    KEY by_unique_key_2 (unique_key_2)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_history (
    id           BIGINT          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    delivery_id  BIGINT          NOT NULL,
    event_id     BIGINT          NOT NULL,
    receiver     VARBINARY(300)  NOT NULL,
    target       LONGBLOB        NOT NULL,
    outcome      VARBINARY(9)    NOT NULL,
    attempts     INT             NOT NULL,
    starts       INT             NOT NULL,
    max_attempts INT             NOT NULL,
    due_at       BIGINT          NOT NULL,
    claimed_by   VARBINARY(2048) NOT NULL,
    claimed_at   BIGINT,
    enqueued_at  BIGINT,
    taken_at     BIGINT,
    ended_at     BIGINT          NOT NULL,
    answer       VARBINARY(2048) NOT NULL DEFAULT X'',
    error        VARBINARY(2048) NOT NULL DEFAULT X'',
    unique_key_1 VARBINARY(255),
    unique_key_2 VARBINARY(255),
    retried_at   BIGINT,
    session_id   BIGINT UNSIGNED,
    is_failed    BOOL AS (outcome = _binary'failed' AND retried_at IS NULL) STORED,
    KEY by_delivery (delivery_id),
    KEY by_event (event_id),
    KEY by_failure (is_failed, delivery_id, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_key (
    id         BIGINT     NOT NULL AUTO_INCREMENT PRIMARY KEY,
    digest     BINARY(16) NOT NULL,
    created_at BIGINT     NOT NULL,
    UNIQUE KEY by_digest (digest)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_tally (
    minute    BIGINT         NOT NULL,
    receiver  VARBINARY(300) NOT NULL,
    succeeded BIGINT         NOT NULL DEFAULT 0,
    failed    BIGINT         NOT NULL DEFAULT 0,
    retried   BIGINT         NOT NULL DEFAULT 0,
    expired   BIGINT         NOT NULL DEFAULT 0,
    owed      BIGINT,
    bytes     BIGINT,
    PRIMARY KEY (minute, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_last_success (
    receiver VARBINARY(300) NOT NULL PRIMARY KEY,
    minute   BIGINT         NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_process (
    id         VARBINARY(2048) NOT NULL PRIMARY KEY,
    kind       VARBINARY(6)    NOT NULL,
    version    BLOB            NOT NULL,
    started_at BIGINT          NOT NULL,
    seen_at    BIGINT          NOT NULL,
    lanes      LONGBLOB        NOT NULL,
    receivers  LONGBLOB        NOT NULL,
    slots      BIGINT          NOT NULL DEFAULT 0,
    running    BIGINT          NOT NULL DEFAULT 0,
    digest     LONGBLOB        NOT NULL,
    queue      LONGBLOB
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_pause (
    lane      VARBINARY(300)  NOT NULL,
    receiver  VARBINARY(300)  NOT NULL,
    until     BIGINT,
    paused_by VARBINARY(2048) NOT NULL,
    reason    VARBINARY(2048) NOT NULL,
    since     BIGINT          NOT NULL,
    cause     LONGBLOB        NOT NULL,
    PRIMARY KEY (lane, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_pruned_task (
    queue     VARBINARY(255) NOT NULL,
    event_uid BINARY(36)     NOT NULL,
    task_id   LONGBLOB       NOT NULL,
    pruned_at BIGINT         NOT NULL,
    PRIMARY KEY (queue, event_uid),
    KEY by_age (pruned_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_flow (
    receiver   VARBINARY(300) NOT NULL,
    held_at    BIGINT         NOT NULL,
    scope      VARBINARY(16)  NOT NULL,
    rules      LONGBLOB       NOT NULL,
    changed_at BIGINT         NOT NULL,
    seen_at    BIGINT         NOT NULL,
    PRIMARY KEY (receiver, held_at, scope)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_flow_key (
    receiver   VARBINARY(300) NOT NULL,
    held_at    BIGINT         NOT NULL,
    written_at BIGINT         NOT NULL,
    turn_at    BIGINT         NOT NULL,
    waits      VARBINARY(32)  NOT NULL,
    state      LONGBLOB       NOT NULL,
    PRIMARY KEY (receiver, held_at),
    KEY by_turn (receiver, turn_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_flow_note (
    id       BIGINT         NOT NULL AUTO_INCREMENT PRIMARY KEY,
    receiver VARBINARY(300) NOT NULL,
    held_at  BIGINT         NOT NULL,
    noted_at BIGINT         NOT NULL,
    first_id BIGINT,
    until    BIGINT,
    KEY by_time (receiver, noted_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_schedule (
    name           VARBINARY(255) NOT NULL PRIMARY KEY,
    version        BIGINT         NOT NULL,
    fired_for      BIGINT,
    spec           BLOB           NOT NULL,
    next_at        BIGINT         NOT NULL,
    former_spec    BLOB           NOT NULL,
    former_next_at BIGINT
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_incoming (
    id             BIGINT   NOT NULL AUTO_INCREMENT PRIMARY KEY,
    name           LONGTEXT NOT NULL,
    payload        LONGTEXT NOT NULL,
    version        BIGINT,
    headers        LONGTEXT,
    dedupe_key     LONGTEXT,
    correlation_id LONGTEXT,
    occurred_at    TEXT,
    due_at         TEXT,

    inserted_at    BIGINT DEFAULT (TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))),
    error          BLOB,
    retry_at       BIGINT,
    KEY by_retry (retry_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC CHARACTER SET utf8mb4 COLLATE utf8mb4_bin COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_subscription (
    receiver  VARBINARY(300) NOT NULL PRIMARY KEY,
    revision  BIGINT         NOT NULL,
    lane      VARBINARY(300) NOT NULL,
    events    LONGBLOB       NOT NULL,
    since     BIGINT         NOT NULL,
    served_at BIGINT         NOT NULL,
    ended     BOOL           NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_watch (
    receiver   VARBINARY(300) NOT NULL,
    kind       VARBINARY(16)  NOT NULL,
    event      VARBINARY(255) NOT NULL,
    names      LONGBLOB       NOT NULL,
    checked_id BIGINT         NOT NULL,
    PRIMARY KEY (receiver, kind, event)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_missed (
    receiver    VARBINARY(300) NOT NULL,
    kind        VARBINARY(16)  NOT NULL,
    event_id    BIGINT         NOT NULL,
    event       VARBINARY(255) NOT NULL,
    recorded_at BIGINT         NOT NULL,
    confirmed   BOOL           NOT NULL,
    PRIMARY KEY (receiver, kind, event_id),
    KEY by_confirmation (confirmed, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_batch (
    id           BIGINT   NOT NULL AUTO_INCREMENT PRIMARY KEY,
    name         BLOB     NOT NULL,
    next_event   LONGBLOB,
    options      LONGBLOB,
    state        LONGBLOB,
    members      BIGINT   NOT NULL DEFAULT 0,
    succeeded    BIGINT   NOT NULL DEFAULT 0,
    failed       BIGINT   NOT NULL DEFAULT 0,
    cancelled    BIGINT   NOT NULL DEFAULT 0,
    created_at   BIGINT   NOT NULL,
    cancelled_at BIGINT,
    ended_at     BIGINT,
    fired_id     BIGINT,
    session_id   BIGINT UNSIGNED,
    KEY by_end (ended_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_batch_member (
    id         BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    batch_id   BIGINT NOT NULL,
    event_id   BIGINT NOT NULL,
    session_id BIGINT UNSIGNED,
    KEY by_batch (batch_id, event_id),
    KEY by_event (event_id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_version (
    version INT NOT NULL PRIMARY KEY
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
INSERT IGNORE INTO waybill_version VALUES (2);
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_batch' AND column_name = 'parent_id'), 'DO 0',
    'ALTER TABLE waybill_batch ADD COLUMN parent_id BIGINT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.statistics
     WHERE table_schema = DATABASE() AND table_name = 'waybill_batch' AND index_name = 'by_parent'), 'DO 0',
    'ALTER TABLE waybill_batch ADD INDEX by_parent (parent_id), ALGORITHM = INPLACE, LOCK = NONE');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_batch' AND column_name = 'receivers'), 'DO 0',
    'ALTER TABLE waybill_batch ADD COLUMN receivers LONGBLOB, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_batch_member' AND column_name = 'receivers'), 'DO 0',
    'ALTER TABLE waybill_batch_member ADD COLUMN receivers LONGBLOB, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'may_finish'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN may_finish BOOL, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_history' AND column_name = 'failure_event'), 'DO 0',
    'ALTER TABLE waybill_history ADD COLUMN failure_event VARBINARY(255), ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_history' AND column_name = 'failure_unreceived'), 'DO 0',
    'ALTER TABLE waybill_history ADD COLUMN failure_unreceived BOOL, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
INSERT IGNORE INTO waybill_version VALUES (3);
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_history' AND column_name = 'has_expired'), 'DO 0',
    'ALTER TABLE waybill_history ADD COLUMN has_expired BOOL, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_tally' AND column_name = 'expired_deliveries'), 'DO 0',
    'ALTER TABLE waybill_tally ADD COLUMN expired_deliveries BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_tally' AND column_name = 'cancelled'), 'DO 0',
    'ALTER TABLE waybill_tally ADD COLUMN cancelled BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_tally' AND column_name = 'withdrawn'), 'DO 0',
    'ALTER TABLE waybill_tally ADD COLUMN withdrawn BIGINT NOT NULL DEFAULT 0, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_tally' AND column_name = 'history_id'), 'DO 0',
    'ALTER TABLE waybill_tally ADD COLUMN history_id BIGINT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_history' AND column_name = 'deferred_as'), 'DO 0',
    'ALTER TABLE waybill_history ADD COLUMN deferred_as VARBINARY(16), ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'deferred_as'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN deferred_as VARBINARY(16), ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'snoozed_until'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN snoozed_until BIGINT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'leader_id'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN leader_id BIGINT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'leader_claimed_at'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN leader_claimed_at BIGINT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_delivery' AND column_name = 'call_limit'), 'DO 0',
    'ALTER TABLE waybill_delivery ADD COLUMN call_limit INT, ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
INSERT IGNORE INTO waybill_version VALUES (4);
CREATE TABLE IF NOT EXISTS waybill_schedule_key (
    schedule   VARBINARY(255) NOT NULL,
    `key`      VARBINARY(255) NOT NULL,
    spec       BLOB           NOT NULL,
    changed_at BIGINT,
    next_at    BIGINT,
    try_at     BIGINT,
    fired_for  BIGINT,
    error      BLOB,
    PRIMARY KEY (schedule, `key`),
    KEY by_try (schedule, try_at),
    KEY by_error (schedule, error(1))
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_shared_rate (
    name    VARBINARY(255) NOT NULL,
    held_at BIGINT         NOT NULL,
    free    DOUBLE         NOT NULL,
    free_at BIGINT         NOT NULL,
    full_at BIGINT         NOT NULL,
    PRIMARY KEY (name, held_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
INSERT IGNORE INTO waybill_version VALUES (5);
CREATE TABLE IF NOT EXISTS waybill_declaration (
    kind        VARBINARY(32)  NOT NULL,
    name        VARBINARY(512) NOT NULL,
    service     VARBINARY(100) NOT NULL,
    value       BLOB           NOT NULL,
    declared_at BIGINT         NOT NULL,
    PRIMARY KEY (kind, name)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
SET @ddl = IF(EXISTS (SELECT 1 FROM information_schema.columns
     WHERE table_schema = DATABASE() AND table_name = 'waybill_event' AND column_name = 'service'), 'DO 0',
    'ALTER TABLE waybill_event ADD COLUMN service VARBINARY(100), ALGORITHM = INSTANT');
PREPARE ddl FROM @ddl;
EXECUTE ddl;
DEALLOCATE PREPARE ddl;
INSERT IGNORE INTO waybill_version VALUES (6);
CREATE TABLE IF NOT EXISTS waybill_unmatched (
    event_id    BIGINT         NOT NULL,
    receiver    VARBINARY(300) NOT NULL DEFAULT '',
    cause       VARBINARY(16)  NOT NULL DEFAULT '',
    name        VARBINARY(255) NOT NULL,
    service     VARBINARY(100) NOT NULL,
    recorded_at BIGINT         NOT NULL,
    given_to    MEDIUMBLOB     NOT NULL,
    given_hash  BIGINT         NOT NULL DEFAULT 0,
    given_at    BIGINT,
    PRIMARY KEY (event_id, receiver),
    KEY by_group (receiver, cause, name, service, given_hash, event_id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
CREATE TABLE IF NOT EXISTS waybill_old_name (
    name    VARBINARY(255) NOT NULL,
    service VARBINARY(100) NOT NULL,
    PRIMARY KEY (name, service)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';
INSERT IGNORE INTO waybill_unmatched (event_id, receiver, cause, name, service, recorded_at, given_to)
SELECT event_id, receiver, CASE kind WHEN 'unmatched' THEN '' ELSE kind END, m.event,
       COALESCE((SELECT service FROM waybill_event WHERE id = m.event_id), ''), recorded_at, ''
  FROM waybill_missed AS m
 WHERE kind <> 'expected' AND (confirmed OR NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'receiver'))
   AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);
INSERT IGNORE INTO waybill_old_name (name, service)
SELECT DISTINCT name, service FROM waybill_unmatched WHERE receiver = '' AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);
INSERT IGNORE INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT DISTINCT 'dismissed_always', event, '', 'true', UNIX_TIMESTAMP() * 1000000 FROM waybill_missed WHERE kind = 'expected'
   AND NOT EXISTS (SELECT 1 FROM waybill_version WHERE version = 7);
INSERT INTO waybill_declaration (kind, name, service, value, declared_at)
SELECT 'store_id', UUID(), '', '', UNIX_TIMESTAMP() * 1000000 FROM DUAL
 WHERE NOT EXISTS (SELECT 1 FROM waybill_declaration WHERE kind = 'store_id');
INSERT IGNORE INTO waybill_version VALUES (7);
INSERT INTO waybill_declaration (kind, name, service, value, declared_at) VALUES
('allow_unmatched', 'audit.*@post', 'post', 'true', '1799042400826305'),
('checked_upgrade', '', '', 'true', '1799042400591941'),
('former_name', 'track', 'post', 'tracking', '1799042400821212'),
('receiver', 'sms', 'post', '{}', '1799042431371840'),
('receiver', 'track', 'post', '{"lane":"default","added":"2027-01-10T05:32:22.180344838Z"}', '1799042431207363'),
('receiver', 'tracking', 'post', '{"lane":"default","events":{"scanned":"0001-01-01T00:00:00Z"},"keyed":true,"ordered":true,"added":"2027-01-10T05:32:22.808169123Z"}', '1799042400939539'),
('removed', 'sms', 'post', '{"at":"2027-01-04T06:00:31.333477Z","due_before":"2027-01-04T06:00:01.050424Z","gap_since":"2027-01-10T05:32:22.180525366Z","gap_after":6,"had_work":true}', '1799042431360794'),
('running', 'sms@post', 'post', '', '1799042400739726'),
('service', 'post', 'post', '', '1799042400571266'),
('settings', 'sms@post', 'post', '{"key":"sms","events":["arrived"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"lane":"default","queue_lease":300000000000}', '1799042400295951'),
('settings', 'track@post', 'post', '{"key":"track","renamed_to":"tracking","events":["scanned"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"has_key":true,"flow":{"ordered":true,"limit":{"per":1000000000},"per_key":{"per":1000000000}},"lane":"default","queue_lease":300000000000}', '1799042400825767'),
('settings', 'tracking@post', 'post', '{"key":"tracking","events":["scanned"],"lease":80000000000,"timeout":300000000000,"max_attempts":20,"backoff":[2000000000,21600000000000],"give_up_after":86400000000000,"has_key":true,"flow":{"ordered":true,"limit":{"per":1000000000},"per_key":{"per":1000000000}},"lane":"default","queue_lease":300000000000}', '1799042400824984'),
('store_id', '35043f99-0cb7-11f2-8069-02fc00000001', '', '', '1799559140000000');
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id, may_finish, deferred_as, snoozed_until, leader_id, leader_claimed_at, call_limit) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8692981787665463516', NULL, NULL, NULL, NULL, NULL, NULL),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952642400054422', '4952642400054422', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8692981787665463516', NULL, NULL, NULL, NULL, NULL, NULL),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '8692981787665463516', NULL, NULL, NULL, NULL, NULL, NULL),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8692981787665463516', NULL, NULL, NULL, NULL, NULL, NULL),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8692981787665463516', NULL, NULL, NULL, NULL, NULL, NULL),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, 'relay', '1799042400098387', '1799042401098387', '1799042400098387', NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1799042400054422', '1799042400054422', NULL, 'worker', '1799042400135555', '1799042401135555', '1799042400118691', '1799042400135555', NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1799042400054422', '1799042400054422', NULL, 'relay', '1799042400172288', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952642400211144', '1799042400054422', NULL, 'relay', '1799042400198787', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1799042400255888', '1799042400054422', NULL, 'worker', '1799042400252591', NULL, '1799042400230236', '1799042400252591', NULL, 'timeout', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952642400296220', '1799042400054422', NULL, 'worker', '1799042400292635', NULL, '1799042400274638', '1799042400292635', NULL, '503', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1799042400343931', '1799042400054422', '1799042400343931', 'worker', '1799042400333649', NULL, '1799042400324670', '1799042400333649', NULL, '429', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('19', '7', 'waybill.plan.tracking', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042431580876', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8732349860015386236', NULL, NULL, NULL, NULL, NULL, NULL),
('20', '8', 'waybill.plan.tracking', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042431580876', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8732349860015386236', NULL, NULL, NULL, NULL, NULL, NULL),
('21', '12', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400032585', '1799042400032585', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8733381918162480626', NULL, NULL, NULL, NULL, NULL, NULL),
('22', '13', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400052043', '1799042400052043', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7875654267217811753', NULL, NULL, NULL, NULL, NULL, NULL),
('23', '14', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400107524', '1799042400107524', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8790951025968034464', NULL, NULL, NULL, NULL, NULL, NULL),
('24', '15', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400146035', '1799042400146035', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6595429261836691259', NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE waybill_delivery AUTO_INCREMENT = 25;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id, service) VALUES
('1', '3cefaa54-9454-465e-8be4-106f0184036d', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1799042400036582', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '8692981787665463516', 'shop'),
('2', 'e4babfcc-a190-4cb2-9f57-710116db9601', 'order', '2', '{"ID":1}', NULL, '1799042400071557', NULL, NULL, NULL, 'e4babfcc-a190-4cb2-9f57-710116db9601', NULL, 'import', NULL, '5680448891165521729', 'shop'),
('3', 'bb52d9bc-3335-4267-89e9-1a72a71fc677', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1799042400151218', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '5664823131749435876', 'shop'),
('4', '8494a9ab-10a4-41bd-ad98-239129c659ac', 'scanned', '1', NULL, NULL, '1799042400188821', NULL, NULL, NULL, '8494a9ab-10a4-41bd-ad98-239129c659ac', NULL, NULL, NULL, '8880267134197597396', 'post'),
('5', '6c1f4674-b953-4197-9f1d-83ea45c0682f', 'waybill.action', '1', '{"action":"erase","by":"operator","reason":"asked for","filter":{"events":[4]},"events":1}', NULL, '1799042400679588', NULL, NULL, NULL, '6c1f4674-b953-4197-9f1d-83ea45c0682f', NULL, NULL, '31536000', '7116847282048251049', 'post'),
('6', '9960f2dd-c473-4415-b17e-111d9d4c9d13', 'arrived', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a317d', NULL, '1799042400848613', NULL, NULL, NULL, '9960f2dd-c473-4415-b17e-111d9d4c9d13', NULL, NULL, NULL, '7802327711367567374', 'post'),
('7', '6e4a902e-5cfc-41b9-8bb3-19250055342e', 'scanned', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a317d', NULL, '1799042431572901', NULL, NULL, NULL, '6e4a902e-5cfc-41b9-8bb3-19250055342e', NULL, NULL, NULL, '8732349860015386236', 'post'),
('8', '5ec13519-0939-4262-b1e9-6ed253b25921', 'scanned', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a327d', NULL, '1799042431572901', NULL, NULL, NULL, '5ec13519-0939-4262-b1e9-6ed253b25921', NULL, NULL, NULL, '8732349860015386236', 'post'),
('9', 'e391cf30-15d6-4ead-83c9-8a532651a5dc', 'returned', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a317d', NULL, '1799042431583881', NULL, NULL, NULL, 'e391cf30-15d6-4ead-83c9-8a532651a5dc', NULL, NULL, NULL, '7793855581345929081', 'post'),
('10', '0bb7d05f-d7c5-4c40-89d7-4a0d001e8a4a', 'returned', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a327d', NULL, '1799042431583881', NULL, NULL, NULL, '0bb7d05f-d7c5-4c40-89d7-4a0d001e8a4a', NULL, NULL, NULL, '7793855581345929081', 'post'),
('11', '857895ef-8238-4a9e-99cc-e336fbbb4cf8', 'audit.viewed', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a317d', NULL, '1799042431583881', NULL, NULL, NULL, '857895ef-8238-4a9e-99cc-e336fbbb4cf8', NULL, NULL, NULL, '7793855581345929081', 'post'),
('12', '53b8a43a-10ce-4e9c-9c4a-212b4cedf850', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400028589', NULL, NULL, 'key', '53b8a43a-10ce-4e9c-9c4a-212b4cedf850', NULL, NULL, NULL, '8733381918162480626', 'shop'),
('13', 'cce2cece-43c8-41ea-b3e1-19e72d05d3f0', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400047997', NULL, NULL, 'KEY', 'cce2cece-43c8-41ea-b3e1-19e72d05d3f0', NULL, NULL, NULL, '7875654267217811753', 'shop'),
('14', '909ceccb-dea2-4c2c-8bee-77f15a01496c', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400080160', NULL, NULL, 'kEy', '909ceccb-dea2-4c2c-8bee-77f15a01496c', NULL, NULL, NULL, '8790951025968034464', 'shop'),
('15', '1afb5e78-1f11-409e-b51d-e9e78dc9143f', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400144329', NULL, NULL, X'6bc3a979', '1afb5e78-1f11-409e-b51d-e9e78dc9143f', NULL, NULL, NULL, '6595429261836691259', 'shop');
ALTER TABLE waybill_event AUTO_INCREMENT = 16;
INSERT INTO waybill_flow (receiver, held_at, scope, rules, changed_at, seen_at) VALUES
('track', '95617584000000000', 'declared', '{"keyed":true,"ordered":true}', '1799042400578788', '1799042421036924'),
('tracking', '95617584000000000', 'declared', '{"keyed":true,"ordered":true}', '1799042401085604', '1799042422046471');
INSERT INTO waybill_flow_key (receiver, held_at, written_at, turn_at, waits, state) VALUES
('track', '95617584000000000', '1799042400692762', '1799042400692762', '', '{"changed_at":"2027-01-04T06:00:00.578788Z","blocks":true}'),
('track', '104020032014814258', '1799042400692762', '1799042460692762', 'idle', '{"from":17}'),
('tracking', '95617584000000000', '1799042401102188', '1799042401102188', '', '{"changed_at":"2027-01-04T06:00:01.085604Z","blocks":true}');
ALTER TABLE waybill_flow_note AUTO_INCREMENT = 3;
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id, failure_event, failure_unreceived, has_expired, deferred_as) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1799042400054422', 'worker', '1799042400252591', '1799042400230236', '1799042400252591', '1799042400255888', 'bb951501-035d-57e8-8cf4-c884909fd38f', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1799042400054422', 'worker', '1799042400292635', '1799042400274638', '1799042400292635', '1799042400296220', '2c172bd5-71f1-5787-bf12-9b86ad6b1f4f', '503', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1799042400054422', 'worker', '1799042400333649', '1799042400324670', '1799042400333649', '1799042400343931', '908fde29-5720-5213-95cc-7923179ac883', '429', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1799042400054422', 'worker', '1799042400391946', '1799042400366024', '1799042400391946', '1799042400402178', '66ad23cc-0519-583f-85ee-34452f020bfa', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1799042400054422', 'worker', '1799042400451224', '1799042400432759', '1799042400451224', '1799042400458789', '66ad23cc-0519-583f-85ee-34452f020bfa', 'no such customer', NULL, NULL, NULL, '0', NULL, '0', NULL, NULL),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1799042400054422', 'worker', '1799042400499987', '1799042400482538', '1799042400499987', '1799042400510509', '645ecf61-8870-5ca1-be76-d82f26460d69', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1799042400054422', '', NULL, NULL, NULL, '1799042400554319', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1799042400054422', '', NULL, NULL, NULL, '1799042400587756', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('9', '17', '4', 'track', 'erased', 'succeeded', '1', '1', '20', '1799042400192543', 'vm:6834:c8ffc83fe55a', '1799042400638412', '1799042400615399', '1799042400638412', '1799042400649912', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('10', '18', '6', 'sms', '', 'cancelled', '0', '0', '20', '1799042400851438', '', NULL, NULL, NULL, '1799042431528605', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL);
ALTER TABLE waybill_history AUTO_INCREMENT = 11;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('2', X'7be8f166204fff3571e09e8b0bafce6f', '1799042400010368'),
('3', X'f640f68c730fd2bb4405cf06898d5e13', '1799042400010368'),
('4', X'2735d0823be7adb42e16154988b6d1cc', '1799042400010368'),
('8', X'a7ce764818db23bfc91ca760b4d32177', '1799042400171796'),
('9', X'e33ab69c34e7fce8cf32c763d678e9aa', '1799042400593769'),
('10', X'180344b82c93a510da8fa72fdbd1bc8d', '1799042401096378'),
('12', X'2abc9a21f74bc73c863182f4c642755f', '1799042400015467'),
('13', X'30eafee24c76c7c59150c388cabd1c98', '1799042400036256'),
('14', X'474810133930082e4b7de20814ba5d0d', '1799042400065397'),
('15', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1799042400124211');
ALTER TABLE waybill_key AUTO_INCREMENT = 16;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1799042400000000'),
('track', '1799042400000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1799042400623174', ''),
('reports', '', '4952642400633384', 'operator', 'audit', '1799042400633384', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1799042400658168', '1799042400658168', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_subscription (receiver, revision, lane, events, since, served_at, ended) VALUES
('waybill:declarations', '702266805', '', '{}', '1799042400288043', '1799042400288043', '1');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes, expired_deliveries, cancelled, withdrawn, history_id) VALUES
('1799042400000000', '', '0', '0', '0', '0', NULL, '802816', '0', '0', '0', '8'),
('1799042400000000', 'backoff', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'deferred', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'delayed', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'paused', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'pending', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'queued', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'released', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'retrying', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'running', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'scheduled', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'succeeded', '1', '0', '0', '0', NULL, NULL, '0', '0', '0', NULL),
('1799042400000000', 'targets', '0', '0', '0', '0', '2', NULL, '0', '0', '0', NULL),
('1799042400000000', 'track', '1', '0', '0', '0', '1', NULL, '0', '0', '0', NULL);
INSERT INTO waybill_unmatched (event_id, receiver, cause, name, service, recorded_at, given_to, given_hash, given_at) VALUES
('3', '', '', 'note', 'shop', '1799042400156674', '', '0', NULL),
('6', 'sms', 'removed', 'arrived', 'post', '1799042400848613', '', '0', NULL),
('9', '', '', 'returned', 'post', '1799042431585869', '', '0', NULL),
('10', '', '', 'returned', 'post', '1799042431585869', '', '0', NULL);
