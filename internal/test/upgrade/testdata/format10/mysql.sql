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
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id, may_finish, deferred_as, snoozed_until, leader_id, leader_claimed_at, call_limit) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5773125138125341505', NULL, NULL, NULL, NULL, NULL, NULL),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952628282535468', '4952628282535468', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5773125138125341505', NULL, NULL, NULL, NULL, NULL, NULL),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '5773125138125341505', NULL, NULL, NULL, NULL, NULL, NULL),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5773125138125341505', NULL, NULL, NULL, NULL, NULL, NULL),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5773125138125341505', NULL, NULL, NULL, NULL, NULL, NULL),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, 'relay', '1799028282560071', '1799028283560071', '1799028282560071', NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1799028282535468', '1799028282535468', NULL, 'worker', '1799028282583773', '1799028283583773', '1799028282572185', '1799028282583773', NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1799028282535468', '1799028282535468', NULL, 'relay', '1799028282617379', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952628282631189', '1799028282535468', NULL, 'relay', '1799028282627248', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1799028282664009', '1799028282535468', NULL, 'worker', '1799028282662526', NULL, '1799028282639019', '1799028282662526', NULL, 'timeout', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952628282736809', '1799028282535468', NULL, 'worker', '1799028282733026', NULL, '1799028282714437', '1799028282733026', NULL, '503', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1799028282825444', '1799028282535468', '1799028282825444', 'worker', '1799028282812727', NULL, '1799028282767730', '1799028282812727', NULL, '429', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('18', '4', 'crm.update', '', 'pending', '0', '0', '20', '1799042400013570', '1799042400013570', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5763234909011807428', NULL, NULL, NULL, NULL, NULL, NULL),
('19', '6', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799028284180159', '1799028284180159', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5174545626612675388', NULL, NULL, NULL, NULL, NULL, NULL),
('20', '7', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799028284193836', '1799028284193836', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5480081527088977516', NULL, NULL, NULL, NULL, NULL, NULL),
('21', '8', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799028284209952', '1799028284209952', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8572270019041349404', NULL, NULL, NULL, NULL, NULL, NULL),
('22', '9', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799028284216774', '1799028284216774', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7810254590075395977', NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE waybill_delivery AUTO_INCREMENT = 23;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id) VALUES
('1', '28b5f221-28f6-4119-a72f-cade4d3fed0b', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1799028282532493', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '5773125138125341505'),
('2', '4372a70d-549d-4dc5-bd38-0f2f91099639', 'order', '2', '{"ID":1}', NULL, '1799028282547314', NULL, NULL, NULL, '4372a70d-549d-4dc5-bd38-0f2f91099639', NULL, 'import', NULL, '9024313750362862725'),
('3', '2491fab1-a226-4c9f-a674-3d426dd2ea7d', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1799028282593077', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '7066632025805274589'),
('4', '062d523b-7fac-4b17-b6ec-555da1a41200', 'contact', '1', '{}', NULL, '1799042400002645', NULL, NULL, NULL, '062d523b-7fac-4b17-b6ec-555da1a41200', NULL, NULL, NULL, '5763234909011807428'),
('5', '097cb725-7848-4c4d-b1ee-0eebe067483d', 'scan.due', '1', '{}', NULL, '1799028284017656', '1799042400000000', NULL, NULL, '097cb725-7848-4c4d-b1ee-0eebe067483d', NULL, NULL, NULL, '9096054924481889993'),
('6', '3c003a41-0cbb-45fa-9612-5abf44013297', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799028284176505', NULL, NULL, 'key', '3c003a41-0cbb-45fa-9612-5abf44013297', NULL, NULL, NULL, '5174545626612675388'),
('7', '6eacc3b9-1d98-45c9-b874-036ba977071a', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799028284192861', NULL, NULL, 'KEY', '6eacc3b9-1d98-45c9-b874-036ba977071a', NULL, NULL, NULL, '5480081527088977516'),
('8', '056ad345-5dc2-4fea-86b7-c79449461e0f', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799028284207969', NULL, NULL, 'kEy', '056ad345-5dc2-4fea-86b7-c79449461e0f', NULL, NULL, NULL, '8572270019041349404'),
('9', 'a66558db-1dce-4cdc-a44a-c0c4f38ca826', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799028284214522', NULL, NULL, X'6bc3a979', 'a66558db-1dce-4cdc-a44a-c0c4f38ca826', NULL, NULL, NULL, '7810254590075395977');
ALTER TABLE waybill_event AUTO_INCREMENT = 10;
INSERT INTO waybill_flow (receiver, held_at, scope, rules, changed_at, seen_at) VALUES
('crm.import', '95617584000000000', 'declared', '{"limit":{"rate":0.0002777777777777778},"shared_rate":"crm"}', '1799042400130599', '1799042400130599'),
('crm.update', '95617584000000000', 'declared', '{"limit":{"rate":0.0002777777777777778},"shared_rate":"crm"}', '1799042400277590', '1799042400277590');
INSERT INTO waybill_flow_key (receiver, held_at, written_at, turn_at, waits, state) VALUES
('crm.import', '95617584000000000', '1799042400755873', '1799042400755873', 'rate', '{"bucket":{"used":1,"at":"2027-01-04T06:00:00.474237Z"},"not_before":"2027-01-04T07:00:00.474237Z","changed_at":"2027-01-04T06:00:00.130599Z"}'),
('crm.update', '95617584000000000', '1799042400632002', '1799042400632002', 'rate', '{"reserved":{"runs":1,"at":"2027-01-04T07:00:00.474237Z"},"not_before":"2027-01-04T07:00:00.474237Z","changed_at":"2027-01-04T06:00:00.27759Z"}');
ALTER TABLE waybill_flow_note AUTO_INCREMENT = 2;
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id, failure_event, failure_unreceived, has_expired, deferred_as) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1799028282535468', 'worker', '1799028282662526', '1799028282639019', '1799028282662526', '1799028282664009', '5e692a7e-db1d-5a5f-bfc5-d325d69c300e', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1799028282535468', 'worker', '1799028282733026', '1799028282714437', '1799028282733026', '1799028282736809', 'c176234b-9a2d-5a65-9672-0616f3824bea', '503', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1799028282535468', 'worker', '1799028282812727', '1799028282767730', '1799028282812727', '1799028282825444', '21b2a3aa-299b-5a37-a87e-17656ff8e180', '429', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1799028282535468', 'worker', '1799028282861452', '1799028282848454', '1799028282861452', '1799028282868612', '55ee3ed7-4cc2-516d-afa7-35b4d0210876', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1799028282535468', 'worker', '1799028282912963', '1799028282905915', '1799028282912963', '1799028282915305', '55ee3ed7-4cc2-516d-afa7-35b4d0210876', 'no such customer', NULL, NULL, NULL, '0', NULL, '0', NULL, NULL),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1799028282535468', 'worker', '1799028282921500', '1799028282918709', '1799028282921500', '1799028282922396', 'dd1f8db2-816f-5857-8894-a7b39c357c18', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1799028282535468', '', NULL, NULL, NULL, '1799028282930811', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1799028282535468', '', NULL, NULL, NULL, '1799028282936504', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('9', '17', '4', 'crm.import', '', 'succeeded', '1', '1', '20', '1799042400013570', 'worker', '1799042400492150', '1799042400474237', '1799042400492150', '1799042400494718', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL);
ALTER TABLE waybill_history AUTO_INCREMENT = 10;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('2', X'7be8f166204fff3571e09e8b0bafce6f', '1799028282507608'),
('3', X'f640f68c730fd2bb4405cf06898d5e13', '1799028282507608'),
('4', X'2735d0823be7adb42e16154988b6d1cc', '1799028282507608'),
('6', X'05c94f563d38129bf985329c415064d7', '1799042400135506'),
('7', X'7e75778889439b54a18194a155471ce0', '1799042400144945'),
('8', X'7c559bc3f09a0b3f38dd83dc0a743e7f', '1799042400311639'),
('11', X'2abc9a21f74bc73c863182f4c642755f', '1799028284164933'),
('12', X'30eafee24c76c7c59150c388cabd1c98', '1799028284183505'),
('13', X'474810133930082e4b7de20814ba5d0d', '1799028284195284'),
('14', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1799028284211542');
ALTER TABLE waybill_key AUTO_INCREMENT = 15;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1799028240000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1799028282949177', ''),
('reports', '', '4952628282956071', 'operator', 'audit', '1799028282956071', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1799028282963275', '1799028282963275', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_schedule_key (schedule, `key`, spec, changed_at, next_at, try_at, fired_for, error) VALUES
('scan', X'4dc3bc6c6c6572', 'CRON_TZ=Europe/Berlin 0 7 * * *', '1799038800000000', '1799128800000000', '1799128800000000', '1799042400000000', NULL),
('scan', 'changed', '0 9 * * *', '1799042401000000', '1799042400000000', '1799042400000000', NULL, NULL),
('scan', 'failing', '0 6 * * *', '1799038800000000', '1799042400000000', '1799042460000000', NULL, 'context canceled');
INSERT INTO waybill_shared_rate (name, held_at, free, free_at, full_at) VALUES
('crm', '95617584000000000', '-0.9999561763888889', '1799042400632002', '1799049600474237');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes, expired_deliveries, cancelled, withdrawn, history_id) VALUES
('1799028240000000', 'succeeded', '1', '0', '0', '0', NULL, NULL, '0', '0', '0', NULL);
