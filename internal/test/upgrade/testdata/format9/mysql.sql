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
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id, may_finish, deferred_as, snoozed_until, leader_id, leader_claimed_at, call_limit) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6083396631866985703', NULL, NULL, NULL, NULL, NULL, NULL),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952364915264008', '4952364915264008', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6083396631866985703', NULL, NULL, NULL, NULL, NULL, NULL),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '6083396631866985703', NULL, NULL, NULL, NULL, NULL, NULL),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6083396631866985703', NULL, NULL, NULL, NULL, NULL, NULL),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6083396631866985703', NULL, NULL, NULL, NULL, NULL, NULL),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, 'relay', '1798764915269666', '1798764916269666', '1798764915269666', NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1798764915264008', '1798764915264008', NULL, 'worker', '1798764915275634', '1798764916275634', '1798764915273325', '1798764915275634', NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1798764915264008', '1798764915264008', NULL, 'relay', '1798764915280165', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952364915286674', '1798764915264008', NULL, 'relay', '1798764915284846', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1798764915292766', '1798764915264008', NULL, 'worker', '1798764915291272', NULL, '1798764915289161', '1798764915291272', NULL, 'timeout', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952364915307741', '1798764915264008', NULL, 'worker', '1798764915306405', NULL, '1798764915303165', '1798764915306405', NULL, '503', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1798764915315968', '1798764915264008', '1798764915315968', 'worker', '1798764915314649', NULL, '1798764915312341', '1798764915314649', NULL, '429', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('17', '4', 'index', 'all', 'claimed', '0', '1', '20', '1799042401114035', '1799042401013422', '1799042401114035', 'worker', '1799042401135143', '1799042701135143', '1799042401128926', '1799042401135143', NULL, '413', NULL, NULL, '4722849445354788628', NULL, NULL, NULL, '17', '1799042401135143', '2'),
('18', '5', 'index', 'all', 'pending', '0', '0', '20', '122346638713722516', '1799042401021894', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '4722849445354788628', NULL, NULL, NULL, '17', '1799042401135143', '2'),
('19', '6', 'index', 'all', 'pending', '0', '0', '20', '122346638713722516', '1799042401025408', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6596516617457658516', NULL, NULL, NULL, '17', '1799042401100187', '2'),
('20', '7', 'index', 'all', 'pending', '0', '0', '20', '122346638713722516', '1799042401027963', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6596516617457658516', NULL, NULL, NULL, '17', '1799042401100187', '2'),
('21', '8', 'snoozed', '', 'pending', '0', '0', '20', '1799046001012341', '1799042401003431', '1799042401012341', 'worker', '1799042401010020', NULL, '1799042401006933', '1799042401010020', NULL, 'not now', NULL, NULL, '0', NULL, 'snoozed', '1799046001012341', NULL, NULL, NULL),
('22', '9', 'unavailable', '', 'pending', '0', '0', '20', '1799046001024130', '1799042401017088', '1799042401024130', 'worker', '1799042401022790', NULL, '1799042401020029', '1799042401022790', NULL, 'not now', NULL, NULL, '0', NULL, 'unavailable', NULL, NULL, NULL, NULL),
('30', '17', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798764915694366', '1798764915694366', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5229303285292591008', NULL, NULL, NULL, NULL, NULL, NULL),
('31', '18', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798764915706246', '1798764915706246', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8095846339014394336', NULL, NULL, NULL, NULL, NULL, NULL),
('32', '19', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798764915710821', '1798764915710821', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7589547283111269245', NULL, NULL, NULL, NULL, NULL, NULL),
('33', '20', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798764915715015', '1798764915715015', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8251552301686197502', NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE waybill_delivery AUTO_INCREMENT = 34;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id) VALUES
('1', '6dae7545-f00d-4da7-a607-26d79ec9d0e1', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1798764915261461', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '6083396631866985703'),
('2', '98d06221-f93b-460c-8c26-7dbe150ad39a', 'order', '2', '{"ID":1}', NULL, '1798764915265976', NULL, NULL, NULL, '98d06221-f93b-460c-8c26-7dbe150ad39a', NULL, 'import', NULL, '4731409139289557661'),
('3', '1d217f24-164b-4735-90ab-de9538e585fd', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1798764915277424', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '8154966232142607232'),
('4', 'beed2765-8e4e-4917-8c3d-1aebd4015251', 'document', '1', '{"ID":1}', NULL, '1799042401011606', NULL, NULL, NULL, 'beed2765-8e4e-4917-8c3d-1aebd4015251', NULL, NULL, NULL, '7146958614687410339'),
('5', '5b3c39ed-8d42-4c46-ae86-a7a9ed087ceb', 'document', '1', '{"ID":1}', NULL, '1799042401014975', NULL, NULL, NULL, '5b3c39ed-8d42-4c46-ae86-a7a9ed087ceb', NULL, NULL, NULL, '5975945384512853967'),
('6', '12c50bd0-d031-4f0e-9263-1cfb9b2ece68', 'document', '1', '{"ID":1}', NULL, '1799042401024065', NULL, NULL, NULL, '12c50bd0-d031-4f0e-9263-1cfb9b2ece68', NULL, NULL, NULL, '8856275149999635273'),
('7', '03101bfe-2ad5-477a-9f1b-9f4b94de0789', 'document', '1', '{"ID":1}', NULL, '1799042401026707', NULL, NULL, NULL, '03101bfe-2ad5-477a-9f1b-9f4b94de0789', NULL, NULL, NULL, '7173061728827493783'),
('8', '9b8a8d31-fe1b-48a6-a421-51701945d495', 'snoozed', '1', '{"ID":1}', NULL, '1799042401002839', NULL, NULL, NULL, '9b8a8d31-fe1b-48a6-a421-51701945d495', NULL, NULL, NULL, '7168446117136631600'),
('9', '420437c6-2ea5-4ba0-8f37-1b9dc5e76b1e', 'unavailable', '1', '{"ID":1}', NULL, '1799042401016638', NULL, NULL, NULL, '420437c6-2ea5-4ba0-8f37-1b9dc5e76b1e', NULL, NULL, NULL, '8682608135812173544'),
('10', '0b14af71-7fd3-46c2-b616-68622d2fe8ad', 'code', '1', '{"ID":1}', NULL, '1799042401027606', NULL, NULL, NULL, '0b14af71-7fd3-46c2-b616-68622d2fe8ad', NULL, NULL, NULL, '8229513651305788498'),
('11', 'aab23190-c606-4905-852d-01583514cb84', 'code', '1', '{"ID":1}', NULL, '1799042401043042', NULL, NULL, NULL, 'aab23190-c606-4905-852d-01583514cb84', NULL, NULL, NULL, '5036667508543955062'),
('12', 'ae59c2fa-6f8a-469a-b6c4-bad10eb8ecc8', 'code', '1', '{"ID":1}', NULL, '1799042401051692', NULL, NULL, NULL, 'ae59c2fa-6f8a-469a-b6c4-bad10eb8ecc8', NULL, NULL, NULL, '5699991645058185747'),
('13', 'd041ae33-1d2d-4936-8e30-a39e5908fbeb', 'code', '1', '{"ID":1}', NULL, '1799042430008215', NULL, NULL, NULL, 'd041ae33-1d2d-4936-8e30-a39e5908fbeb', NULL, NULL, NULL, '5246840494618790167'),
('14', '2f8b1771-33d5-4a35-ba65-3c6180b5654a', 'code', '1', '{"ID":1}', NULL, '1799042430010191', NULL, NULL, NULL, '2f8b1771-33d5-4a35-ba65-3c6180b5654a', NULL, NULL, NULL, '4980645551711371456'),
('15', '375ae575-d628-49a2-96ea-8a7d87930c8c', 'code', '1', '{"ID":1}', NULL, '1799042430011981', NULL, NULL, NULL, '375ae575-d628-49a2-96ea-8a7d87930c8c', NULL, NULL, NULL, '5039263998555768852'),
('16', 'bfc48075-85c1-4751-8672-23b25003e0c9', 'code', '1', '{"ID":1}', NULL, '1799042490010474', NULL, NULL, NULL, 'bfc48075-85c1-4751-8672-23b25003e0c9', NULL, NULL, NULL, '4826121515549964554'),
('17', 'b15d48f9-31c2-4936-92c7-a3642e3413f6', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798764915693502', NULL, NULL, 'key', 'b15d48f9-31c2-4936-92c7-a3642e3413f6', NULL, NULL, NULL, '5229303285292591008'),
('18', '5017fc44-a918-411a-a5ae-44064c6f9ba5', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798764915705225', NULL, NULL, 'KEY', '5017fc44-a918-411a-a5ae-44064c6f9ba5', NULL, NULL, NULL, '8095846339014394336'),
('19', 'd44989dd-5726-4bb8-a582-bcf690f67d07', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798764915710004', NULL, NULL, 'kEy', 'd44989dd-5726-4bb8-a582-bcf690f67d07', NULL, NULL, NULL, '7589547283111269245'),
('20', '27527e38-77ee-44dd-85dd-ebb542b71705', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798764915714157', NULL, NULL, X'6bc3a979', '27527e38-77ee-44dd-85dd-ebb542b71705', NULL, NULL, NULL, '8251552301686197502');
ALTER TABLE waybill_event AUTO_INCREMENT = 21;
INSERT INTO waybill_flow (receiver, held_at, scope, rules, changed_at, seen_at) VALUES
('index', '95617584000000000', 'declared', '{"keyed":true,"per_key":{"concurrency":1},"max_events":100}', '1799042401031758', '1799042401031758');
INSERT INTO waybill_flow_key (receiver, held_at, written_at, turn_at, waits, state) VALUES
('index', '95617584000000000', '1799042401128926', '1799042401128926', '', '{"changed_at":"2027-01-04T06:00:01.031758Z"}'),
('index', '122346638713722516', '1799042401128926', '1799042406128926', 'concurrency', '{"from":17,"claimed":[17]}');
ALTER TABLE waybill_flow_note AUTO_INCREMENT = 6;
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id, failure_event, failure_unreceived, has_expired, deferred_as) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1798764915264008', 'worker', '1798764915291272', '1798764915289161', '1798764915291272', '1798764915292766', '4f4320d1-f87b-5e55-8cc8-ef675d793ad1', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1798764915264008', 'worker', '1798764915306405', '1798764915303165', '1798764915306405', '1798764915307741', 'a30c4f61-b1b3-5900-a2d2-26f0533423f9', '503', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1798764915264008', 'worker', '1798764915314649', '1798764915312341', '1798764915314649', '1798764915315968', 'cf8931ca-b5aa-5e7d-ab8b-9117cd995daa', '429', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1798764915264008', 'worker', '1798764915323067', '1798764915320758', '1798764915323067', '1798764915324515', '3ffdd9bc-7e1e-554b-8789-1efad83d1439', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1798764915264008', 'worker', '1798764915330487', '1798764915327963', '1798764915330487', '1798764915331665', '3ffdd9bc-7e1e-554b-8789-1efad83d1439', 'no such customer', NULL, NULL, NULL, '0', NULL, '0', NULL, NULL),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1798764915264008', 'worker', '1798764915338237', '1798764915335820', '1798764915338237', '1798764915339613', 'ba535c14-e1e4-51ba-ad50-04a2efe1d854', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1798764915264008', '', NULL, NULL, NULL, '1798764915345338', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1798764915264008', '', NULL, NULL, NULL, '1798764915350124', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('9', '17', '4', 'index', 'all', 'deferred', '0', '0', '20', '1799042401013422', 'worker', '1799042401100187', '1799042401094746', '1799042401100187', '1799042401114035', '', '413', NULL, NULL, NULL, '6596516617457658516', NULL, NULL, NULL, NULL),
('10', '21', '8', 'snoozed', '', 'deferred', '0', '0', '20', '1799042401003431', 'worker', '1799042401010020', '1799042401006933', '1799042401010020', '1799042401012341', '', 'not now', NULL, NULL, NULL, '0', NULL, NULL, NULL, 'snoozed'),
('11', '22', '9', 'unavailable', '', 'deferred', '0', '0', '20', '1799042401017088', 'worker', '1799042401022790', '1799042401020029', '1799042401022790', '1799042401024130', '', 'not now', NULL, NULL, NULL, '0', NULL, NULL, NULL, 'unavailable'),
('12', '23', '10', 'code', '', 'cancelled', '0', '0', '20', '1799042401028034', 'worker', '1799042401038959', '1799042401035692', '1799042401038959', '1799042401040293', '', 'expired: it did not succeed within 1m0s after it became due', NULL, NULL, NULL, '0', NULL, NULL, '1', NULL),
('13', '24', '11', 'code', '', 'cancelled', '1', '1', '20', '1799042401043466', 'worker', '1799042401047502', '1799042401044829', '1799042401047502', '1799042401048792', '', 'signed in', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('14', '25', '12', 'code', '', 'cancelled', '1', '1', '20', '1799042401052728', 'worker', '1799042401065218', '1799042401054212', '1799042401065218', '1799042401066442', '', 'signed in', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('15', '26', '13', 'code', '', 'cancelled', '0', '0', '20', '1799042430008733', '', NULL, NULL, NULL, '1799042430016476', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('16', '27', '14', 'code', '', 'cancelled', '0', '0', '20', '1799042430010575', '', NULL, NULL, NULL, '1799042430016476', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('17', '28', '15', 'code', '', 'cancelled', '0', '0', '20', '1799042430012376', '', NULL, NULL, NULL, '1799042430016476', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('18', '29', '16', 'code', '', 'cancelled', '0', '0', '20', '1799042490010999', '', NULL, NULL, NULL, '1799042490013799', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL);
ALTER TABLE waybill_history AUTO_INCREMENT = 19;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('6', X'1ff62c127f2a1b6deb9fcd2f61308137', '1799042401033789'),
('9', X'2abc9a21f74bc73c863182f4c642755f', '1798764915689890'),
('10', X'30eafee24c76c7c59150c388cabd1c98', '1798764915695354'),
('11', X'474810133930082e4b7de20814ba5d0d', '1798764915707187'),
('12', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1798764915711734');
ALTER TABLE waybill_key AUTO_INCREMENT = 13;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1798764900000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1798764915354046', ''),
('reports', '', '4952364915360598', 'operator', 'audit', '1798764915360598', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1798764915365102', '1798764915365102', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes, expired_deliveries, cancelled, withdrawn, history_id) VALUES
('1798764900000000', 'succeeded', '1', '0', '0', '0', NULL, NULL, '0', '0', '0', NULL),
('1799042400000000', '', '0', '0', '0', '0', NULL, '671744', '0', '0', '0', '14'),
('1799042400000000', 'backoff', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'code', '0', '0', '0', '0', NULL, NULL, '1', '2', '3', NULL),
('1799042400000000', 'deferred', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'delayed', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'index', '0', '0', '0', '0', '4', NULL, '0', '0', '0', NULL),
('1799042400000000', 'paused', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'pending', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'queued', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'released', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'retrying', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'running', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'scheduled', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'snoozed', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042400000000', 'targets', '0', '0', '0', '0', '2', NULL, '0', '0', '0', NULL),
('1799042400000000', 'unavailable', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', '', '0', '0', '0', '0', NULL, '671744', '0', '0', '0', '17'),
('1799042460000000', 'backoff', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'deferred', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'delayed', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'index', '0', '0', '0', '0', '4', NULL, '0', '0', '0', NULL),
('1799042460000000', 'paused', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'pending', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'queued', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'released', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'retrying', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'running', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'scheduled', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'snoozed', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL),
('1799042460000000', 'targets', '0', '0', '0', '0', '2', NULL, '0', '0', '0', NULL),
('1799042460000000', 'unavailable', '0', '0', '0', '0', '1', NULL, '0', '0', '0', NULL);
