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
INSERT INTO waybill_declaration (kind, name, service, value, declared_at) VALUES
('checked_upgrade', '', '', 'true', '1799042400312460'),
('keep', 'billing', 'billing', '9600h0m0s', '1799042401210232'),
('receiver', 'ledger', 'billing', '{"lane":"default","events":{"invoice":"0001-01-01T00:00:00Z"},"keyed":true,"ordered":true,"added":"2027-01-05T22:08:10.120936476Z"}', '1799042400236175'),
('receiver', 'receipt', 'billing', '{"lane":"default","events":{"paid":"0001-01-01T00:00:00Z"},"added":"2027-01-05T22:08:10.121552666Z"}', '1799042400236322'),
('receiver', 'receipt@crm', 'crm', '{"lane":"default","events":{"paid":"0001-01-01T00:00:00Z"},"parked":true,"added":"2027-01-05T22:08:10.484321962Z"}', '1799042400451967'),
('receiver', 'trail', 'audit', '{"lane":"default","keyed":true,"ordered":true,"subscribes":true,"added":"2027-01-05T22:08:10.804620652Z"}', '1799042400155292'),
('renamed', 'accounts', 'accounts', 'billing', '1799042400117349'),
('retention', 'invoice@billing', 'billing', '{"keep":315360000000000000}', '1799042400103577'),
('schedule', 'closing', 'billing', '', '1799042400282108'),
('service', 'audit', 'audit', '', '1799042400448788'),
('service', 'billing', 'billing', '', '1799042400297191'),
('service', 'crm', 'crm', '', '1799042400544810');
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id, may_finish, deferred_as, snoozed_until, leader_id, leader_claimed_at, call_limit) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7727576424448282130', NULL, NULL, NULL, NULL, NULL, NULL),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952642400010996', '4952642400010996', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7727576424448282130', NULL, NULL, NULL, NULL, NULL, NULL),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '7727576424448282130', NULL, NULL, NULL, NULL, NULL, NULL),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7727576424448282130', NULL, NULL, NULL, NULL, NULL, NULL),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7727576424448282130', NULL, NULL, NULL, NULL, NULL, NULL),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, 'relay', '1799042400021652', '1799042401021652', '1799042400021652', NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1799042400010996', '1799042400010996', NULL, 'worker', '1799042400046019', '1799042401046019', '1799042400037492', '1799042400046019', NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1799042400010996', '1799042400010996', NULL, 'relay', '1799042400064803', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952642400076578', '1799042400010996', NULL, 'relay', '1799042400075409', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1799042400085361', '1799042400010996', NULL, 'worker', '1799042400083321', NULL, '1799042400080105', '1799042400083321', NULL, 'timeout', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952642400092834', '1799042400010996', NULL, 'worker', '1799042400092241', NULL, '1799042400088720', '1799042400092241', NULL, '503', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1799042400100745', '1799042400010996', '1799042400100745', 'worker', '1799042400098987', NULL, '1799042400097843', '1799042400098987', NULL, '429', NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL),
('17', '4', 'waybill.plan.trail', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042400035604', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7484366242855406981', NULL, NULL, NULL, NULL, NULL, NULL),
('18', '4', 'waybill.plan.ledger', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042400035604', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7484366242855406981', NULL, NULL, NULL, NULL, NULL, NULL),
('19', '5', 'waybill.plan.trail', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042400035604', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7484366242855406981', NULL, NULL, NULL, NULL, NULL, NULL),
('20', '5', 'waybill.plan.ledger', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042400035604', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7484366242855406981', NULL, NULL, NULL, NULL, NULL, NULL),
('21', '6', 'waybill.plan.receipt', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042400065221', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5029078822928060668', NULL, NULL, NULL, NULL, NULL, NULL),
('22', '7', 'waybill.plan.receipt@crm', '', 'pending', '0', '0', '1000000', '95617584000000000', '1799042401350113', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7692409954902764187', NULL, NULL, NULL, NULL, NULL, NULL),
('23', '9', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400032274', '1799042400032274', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6417547792573984221', NULL, NULL, NULL, NULL, NULL, NULL),
('24', '10', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400058780', '1799042400058780', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '9008765804312786262', NULL, NULL, NULL, NULL, NULL, NULL),
('25', '11', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400090210', '1799042400090210', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8839415479954600153', NULL, NULL, NULL, NULL, NULL, NULL),
('26', '12', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1799042400172612', '1799042400172612', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5952607397886244750', NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE waybill_delivery AUTO_INCREMENT = 27;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id, service) VALUES
('1', 'aab664ef-eb70-4e4a-857a-ec0297e6f855', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1799042400009789', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '7727576424448282130', 'shop'),
('2', 'cf2da841-0d02-4263-a429-4ed0d61234fd', 'order', '2', '{"ID":1}', NULL, '1799042400016057', NULL, NULL, NULL, 'cf2da841-0d02-4263-a429-4ed0d61234fd', NULL, 'import', NULL, '6257254701981053350', 'shop'),
('3', 'c290a90e-5b1c-404b-a2a7-ac50801bcdf5', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1799042400060711', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '8267083374099968126', 'shop'),
('4', '3d3d3228-75d2-4265-adbf-ec841a1b6319', 'invoice', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a317d', NULL, '1799042400032219', NULL, NULL, NULL, '3d3d3228-75d2-4265-adbf-ec841a1b6319', NULL, NULL, '315360000', '7484366242855406981', 'billing'),
('5', '069fd558-fc6c-43cc-ad50-a2fdd761b11f', 'invoice', '1', X'7b224b6579223a224dc3bc6c6c6572222c224e223a327d', NULL, '1799042400032219', NULL, NULL, NULL, '069fd558-fc6c-43cc-ad50-a2fdd761b11f', NULL, NULL, '315360000', '7484366242855406981', 'billing'),
('6', 'afb84c70-38d7-495a-9d33-a51155e4514c', 'paid', '1', '{"Key":"billing","N":1}', NULL, '1799042400062926', NULL, NULL, 'paid-1', 'afb84c70-38d7-495a-9d33-a51155e4514c', NULL, NULL, NULL, '5029078822928060668', 'billing'),
('7', 'bc651440-f4da-42dc-8a38-2f6a90bd4a8b', 'paid', '1', '{"Key":"crm","N":1}', NULL, '1799042401349176', NULL, NULL, 'waybill:paid-1@crm', 'bc651440-f4da-42dc-8a38-2f6a90bd4a8b', NULL, NULL, NULL, '7692409954902764187', 'crm'),
('8', '8cc61d22-99d8-4ecc-9cb6-ce937968b67c', 'waybill.action', '1', '{"action":"hand-over","by":"operator","reason":"renamed","filter":{"from":"billing","to":"accounts"}}', NULL, '1799042400189598', NULL, NULL, NULL, '8cc61d22-99d8-4ecc-9cb6-ce937968b67c', NULL, NULL, NULL, '6542321129550400050', 'billing'),
('9', '55e8c9f7-ce81-417e-99a8-9bc7a42252da', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400028812', NULL, NULL, 'key', '55e8c9f7-ce81-417e-99a8-9bc7a42252da', NULL, NULL, NULL, '6417547792573984221', 'shop'),
('10', 'e7b08e57-4172-4e56-a703-58da3431b393', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400053262', NULL, NULL, 'KEY', 'e7b08e57-4172-4e56-a703-58da3431b393', NULL, NULL, NULL, '9008765804312786262', 'shop'),
('11', 'fdc43cae-6f8b-44c2-bcaf-768cf4bcca36', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400084683', NULL, NULL, 'kEy', 'fdc43cae-6f8b-44c2-bcaf-768cf4bcca36', NULL, NULL, NULL, '8839415479954600153', 'shop'),
('12', 'dd8e0a7a-2051-4350-a3ff-0abea1d18187', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1799042400169750', NULL, NULL, X'6bc3a979', 'dd8e0a7a-2051-4350-a3ff-0abea1d18187', NULL, NULL, NULL, '5952607397886244750', 'shop');
ALTER TABLE waybill_event AUTO_INCREMENT = 13;
INSERT INTO waybill_flow (receiver, held_at, scope, rules, changed_at, seen_at) VALUES
('ledger', '95617584000000000', 'declared', '{"keyed":true,"ordered":true}', '1799042400343021', '1799042400343021'),
('trail', '95617584000000000', 'declared', '{"keyed":true,"ordered":true}', '1799042400387051', '1799042400387051');
INSERT INTO waybill_flow_key (receiver, held_at, written_at, turn_at, waits, state) VALUES
('ledger', '95617584000000000', '1799042400382463', '1799042400382463', '', '{"changed_at":"2027-01-04T06:00:00.343021Z","blocks":true}'),
('trail', '95617584000000000', '1799042400400324', '1799042400400324', '', '{"changed_at":"2027-01-04T06:00:00.387051Z","blocks":true}');
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id, failure_event, failure_unreceived, has_expired, deferred_as) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1799042400010996', 'worker', '1799042400083321', '1799042400080105', '1799042400083321', '1799042400085361', 'bc79e952-0f28-53ef-a481-2175b273077b', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1799042400010996', 'worker', '1799042400092241', '1799042400088720', '1799042400092241', '1799042400092834', '24ecb6d1-62d5-55ae-8b41-816d1266728d', '503', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1799042400010996', 'worker', '1799042400098987', '1799042400097843', '1799042400098987', '1799042400100745', '3d95fd08-b549-5d7c-8cff-9bcfb3c452c7', '429', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1799042400010996', 'worker', '1799042400106629', '1799042400104608', '1799042400106629', '1799042400107087', '64e070b6-9626-500b-8bd0-a50c95916320', 'timeout', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1799042400010996', 'worker', '1799042400114007', '1799042400108482', '1799042400114007', '1799042400114929', '64e070b6-9626-500b-8bd0-a50c95916320', 'no such customer', NULL, NULL, NULL, '0', NULL, '0', NULL, NULL),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1799042400010996', 'worker', '1799042400125454', '1799042400122089', '1799042400125454', '1799042400127883', 'b00f31e0-6ffb-5fab-ab33-e11b2518d274', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1799042400010996', '', NULL, NULL, NULL, '1799042400137622', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1799042400010996', '', NULL, NULL, NULL, '1799042400141655', '', '', NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL);
ALTER TABLE waybill_history AUTO_INCREMENT = 9;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('2', X'7be8f166204fff3571e09e8b0bafce6f', '1799042400002790'),
('3', X'f640f68c730fd2bb4405cf06898d5e13', '1799042400002790'),
('4', X'2735d0823be7adb42e16154988b6d1cc', '1799042400002790'),
('7', X'0054073a547e2d3880d5c4c148065845', '1799042400360087'),
('9', X'8705094d2b233563ed872110ed370f9c', '1799042400389347'),
('10', X'1c847168f1a4bbab0f332b0dc1f7cef5', '1799042400396719'),
('12', X'53c60bbeec27b7196d7076118f28f5d6', '1799042400041103'),
('14', X'2abc9a21f74bc73c863182f4c642755f', '1799042400008648'),
('15', X'30eafee24c76c7c59150c388cabd1c98', '1799042400042446'),
('16', X'474810133930082e4b7de20814ba5d0d', '1799042400069096'),
('17', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1799042400123549');
ALTER TABLE waybill_key AUTO_INCREMENT = 18;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1799042400000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1799042400161334', ''),
('reports', '', '4952642400169549', 'operator', 'audit', '1799042400169549', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1799042400182243', '1799042400182243', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_schedule (name, version, fired_for, spec, next_at, former_spec, former_next_at) VALUES
('closing', '1', NULL, '@yearly', '1830297600000000', '', NULL);
INSERT INTO waybill_subscription (receiver, revision, lane, events, since, served_at, ended) VALUES
('trail', '299363068', 'default', '{"invoice":"0001-01-01T00:00:00Z"}', '1799042400259793', '1799042400259793', '0'),
('waybill:declarations', '994127832', '', '{}', '1799042400098454', '1799042400098454', '1');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes, expired_deliveries, cancelled, withdrawn, history_id) VALUES
('1799042400000000', '', '0', '0', '0', '0', NULL, '753664', '0', '0', '0', '8'),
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
('1799042400000000', 'targets', '0', '0', '0', '0', '2', NULL, '0', '0', '0', NULL);
