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
INSERT INTO waybill_batch (id, name, next_event, options, state, members, succeeded, failed, cancelled, created_at, cancelled_at, ended_at, fired_id, session_id, parent_id, receivers) VALUES
('1', '', X'7b226e616d65223a22696d706f72746564222c2276657273696f6e223a312c227061796c6f6164223a227b5c2249445c223a317d222c2264656c69766572696573223a5b7b227265636569766572223a227265706f7274222c226d61785f617474656d707473223a32307d5d7d', '{"then":"imported"}', NULL, '0', '0', '0', '0', '1798671028947459', NULL, NULL, NULL, '7289179412895906585', NULL, NULL),
('2', '', '{"name":"exported","version":1,"payload":"","deliveries":[{"receiver":"send","max_attempts":20}]}', '{"then":"exported","ordered":["that it runs Waybill 0.9.0 or later"]}', NULL, '0', '0', '0', '0', '1798671028965557', NULL, NULL, NULL, '7158832668939705939', NULL, '["open","waybill.plan.open"]'),
('3', '', '{"name":"copied","version":1,"payload":"","correlation_id":"1d2aa632-c2a7-49eb-91b7-c550f3e12612","causation_id":9,"deliveries":[{"receiver":"zip","max_attempts":20}]}', '{"then":"copied","ordered":["that it runs Waybill 0.9.0 or later"]}', NULL, '0', '0', '0', '0', '1798671028978852', NULL, NULL, NULL, '5421688547822484075', '2', '["copy","waybill.plan.copy"]');
ALTER TABLE waybill_batch AUTO_INCREMENT = 4;
INSERT INTO waybill_batch_member (id, batch_id, event_id, session_id, receivers) VALUES
('1', '1', '7', '7289179412895906585', NULL),
('2', '1', '8', '7289179412895906585', NULL),
('3', '2', '9', '7158832668939705939', NULL),
('4', '3', '10', '5421688547822484075', NULL);
ALTER TABLE waybill_batch_member AUTO_INCREMENT = 5;
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id, may_finish) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6934050803292278298', NULL),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952271028817357', '4952271028817357', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6934050803292278298', NULL),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '6934050803292278298', NULL),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6934050803292278298', NULL),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6934050803292278298', NULL),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, 'relay', '1798671028822234', '1798671029822234', '1798671028822234', NULL, NULL, '', NULL, NULL, '0', NULL),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1798671028817357', '1798671028817357', NULL, 'worker', '1798671028827884', '1798671029827884', '1798671028825958', '1798671028827884', NULL, '', NULL, NULL, '0', NULL),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1798671028817357', '1798671028817357', NULL, 'relay', '1798671028831580', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952271028837074', '1798671028817357', NULL, 'relay', '1798671028835477', NULL, NULL, NULL, NULL, '', NULL, NULL, '0', NULL),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1798671028843481', '1798671028817357', NULL, 'worker', '1798671028842463', NULL, '1798671028840319', '1798671028842463', NULL, 'timeout', NULL, NULL, '0', NULL),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952271028858471', '1798671028817357', NULL, 'worker', '1798671028856554', NULL, '1798671028853938', '1798671028856554', NULL, '503', NULL, NULL, '0', NULL),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1798671028866424', '1798671028817357', '1798671028866424', 'worker', '1798671028865486', NULL, '1798671028863571', '1798671028865486', NULL, '429', NULL, NULL, '0', NULL),
('19', '5', 'refund', '', 'pending', '0', '0', '20', '1798671028933806', '1798671028933806', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5486136978600871168', NULL),
('20', '7', 'import', '', 'pending', '0', '0', '20', '1798671028945840', '1798671028945840', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7289179412895906585', NULL),
('21', '8', 'import', '', 'pending', '0', '0', '20', '1798671028945840', '1798671028945840', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7289179412895906585', NULL),
('23', '10', 'copy', '', 'pending', '0', '0', '20', '1798671028973503', '1798671028973503', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5421688547822484075', NULL),
('24', '10', 'audit', '', 'pending', '0', '0', '20', '1798671028973503', '1798671028973503', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '5421688547822484075', NULL),
('25', '11', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798671028998478', '1798671028998478', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6808652261660559693', NULL),
('26', '12', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798671029001782', '1798671029001782', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '8082235531741431284', NULL),
('27', '13', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798671029004434', '1798671029004434', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '7247647486515932959', NULL),
('28', '14', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798671029007115', '1798671029007115', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '6910257354518147059', NULL);
ALTER TABLE waybill_delivery AUTO_INCREMENT = 29;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id) VALUES
('1', 'b224c4e5-4923-4105-b0f5-fc1f5184441e', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1798671028815895', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '6934050803292278298'),
('2', '3cfb53ca-8045-40ac-9642-bc9c173d2a2d', 'order', '2', '{"ID":1}', NULL, '1798671028818972', NULL, NULL, NULL, '3cfb53ca-8045-40ac-9642-bc9c173d2a2d', NULL, 'import', NULL, '4763223856433465212'),
('3', 'e724c74f-9db7-4e8b-a93a-614be7637912', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1798671028829472', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '5279174163059501507'),
('4', '0b5bb0cd-6880-4166-8bb0-8d8be6a9ef4f', 'parcel', '1', '{"ID":1}', NULL, '1798671028922626', NULL, NULL, NULL, '0b5bb0cd-6880-4166-8bb0-8d8be6a9ef4f', NULL, NULL, NULL, '6605519253830273669'),
('5', 'eaac6236-e848-477b-8c65-84d098e60e0e', 'parcel.failed', '1', '{"receiver":"ship","delivery_id":17,"attempts":0,"error":"lost","event_id":4,"event_name":"parcel","event_version":1,"event_payload":{"ID":1}}', NULL, '1798671028933465', NULL, NULL, NULL, '0b5bb0cd-6880-4166-8bb0-8d8be6a9ef4f', '4', NULL, NULL, '5486136978600871168'),
('6', '7d9aa654-e7f3-4743-bdef-be0196fc70fa', 'label.failed', '1', '{"receiver":"label","delivery_id":18,"attempts":0,"error":"lost","event_id":4,"event_name":"parcel","event_version":1,"event_payload":{"ID":1}}', NULL, '1798671028942135', NULL, NULL, NULL, '0b5bb0cd-6880-4166-8bb0-8d8be6a9ef4f', '4', NULL, NULL, '7831861159686987932'),
('7', '03c30862-3507-4ad0-afd7-dfe4ee014b2c', 'row', '1', '{"ID":1}', NULL, '1798671028945314', NULL, NULL, NULL, '03c30862-3507-4ad0-afd7-dfe4ee014b2c', NULL, NULL, NULL, '7289179412895906585'),
('8', 'e12fee31-5652-4e7a-8bf5-4a1e3760d1ed', 'row', '1', '{"ID":1}', NULL, '1798671028945314', NULL, NULL, NULL, 'e12fee31-5652-4e7a-8bf5-4a1e3760d1ed', NULL, NULL, NULL, '7289179412895906585'),
('9', '1d2aa632-c2a7-49eb-91b7-c550f3e12612', 'folder', '1', '{"ID":1}', NULL, '1798671028963422', NULL, NULL, NULL, '1d2aa632-c2a7-49eb-91b7-c550f3e12612', NULL, NULL, NULL, '7158832668939705939'),
('10', 'fa639c70-d6c7-4546-aa2b-8d6ab0a0c1d5', 'file', '1', '{"ID":1}', NULL, '1798671028973137', NULL, NULL, NULL, '1d2aa632-c2a7-49eb-91b7-c550f3e12612', '9', NULL, NULL, '5421688547822484075'),
('11', 'd4324159-f045-4951-96bc-f4857501b4f3', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798671028998004', NULL, NULL, 'key', 'd4324159-f045-4951-96bc-f4857501b4f3', NULL, NULL, NULL, '6808652261660559693'),
('12', 'ef065efc-c60e-46df-90bd-e0577faa1197', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798671029001233', NULL, NULL, 'KEY', 'ef065efc-c60e-46df-90bd-e0577faa1197', NULL, NULL, NULL, '8082235531741431284'),
('13', 'b5f7d482-8147-4f02-b711-1f695b791f46', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798671029003897', NULL, NULL, 'kEy', 'b5f7d482-8147-4f02-b711-1f695b791f46', NULL, NULL, NULL, '7247647486515932959'),
('14', '63b25a99-57be-447c-8b54-84e66ec18cc2', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798671029006547', NULL, NULL, X'6bc3a979', '63b25a99-57be-447c-8b54-84e66ec18cc2', NULL, NULL, NULL, '6910257354518147059');
ALTER TABLE waybill_event AUTO_INCREMENT = 15;
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id, failure_event, failure_unreceived) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1798671028817357', 'worker', '1798671028842463', '1798671028840319', '1798671028842463', '1798671028843481', 'c8f8db3c-8dd1-5e91-bd8e-0c8fcfa381e0', 'timeout', NULL, NULL, NULL, '0', NULL, NULL),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1798671028817357', 'worker', '1798671028856554', '1798671028853938', '1798671028856554', '1798671028858471', '7ea84972-c8ac-560f-a566-e900273af1fd', '503', NULL, NULL, NULL, '0', NULL, NULL),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1798671028817357', 'worker', '1798671028865486', '1798671028863571', '1798671028865486', '1798671028866424', 'be817f66-1c39-54a8-817b-c71dfc818e35', '429', NULL, NULL, NULL, '0', NULL, NULL),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1798671028817357', 'worker', '1798671028872114', '1798671028870131', '1798671028872114', '1798671028873402', 'bddb508c-800d-5dc3-9e49-2bbdb17843b9', 'timeout', NULL, NULL, NULL, '0', NULL, NULL),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1798671028817357', 'worker', '1798671028878124', '1798671028876079', '1798671028878124', '1798671028879208', 'bddb508c-800d-5dc3-9e49-2bbdb17843b9', 'no such customer', NULL, NULL, NULL, '0', NULL, '0'),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1798671028817357', 'worker', '1798671028884328', '1798671028882457', '1798671028884328', '1798671028885312', '78baf1e7-5039-574b-8320-25ab5f86541b', '', NULL, NULL, NULL, '0', NULL, NULL),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1798671028817357', '', NULL, NULL, NULL, '1798671028890387', '', '', NULL, NULL, NULL, '0', NULL, NULL),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1798671028817357', '', NULL, NULL, NULL, '1798671028894061', '', '', NULL, NULL, NULL, '0', NULL, NULL),
('9', '17', '4', 'ship', '', 'failed', '0', '0', '20', '1798671028923024', 'relay', '1798671028926269', '1798671028926269', NULL, '1798671028928111', '', 'lost', NULL, NULL, NULL, '5486136978600871168', 'parcel.failed', '0'),
('10', '18', '4', 'label', '', 'failed', '0', '0', '20', '1798671028923024', 'relay', '1798671028936617', '1798671028936617', NULL, '1798671028938701', '', 'lost; no receiver got the failure event: label.failed has no receiver in this program, and no subscriber', NULL, NULL, NULL, '7831861159686987932', 'label.failed', '1'),
('11', '22', '9', 'open', '', 'succeeded', '1', '1', '20', '1798671028963805', 'worker', '1798671028971321', '1798671028969031', '1798671028971321', '1798671028980172', '', '', NULL, NULL, NULL, '0', NULL, NULL);
ALTER TABLE waybill_history AUTO_INCREMENT = 12;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('2', X'7be8f166204fff3571e09e8b0bafce6f', '1798671028810921'),
('3', X'f640f68c730fd2bb4405cf06898d5e13', '1798671028810921'),
('4', X'2735d0823be7adb42e16154988b6d1cc', '1798671028810921'),
('8', X'2abc9a21f74bc73c863182f4c642755f', '1798671028995881'),
('9', X'30eafee24c76c7c59150c388cabd1c98', '1798671028999551'),
('10', X'474810133930082e4b7de20814ba5d0d', '1798671029002358'),
('11', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1798671029005031');
ALTER TABLE waybill_key AUTO_INCREMENT = 12;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1798671000000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1798671028897494', ''),
('reports', '', '4952271028900222', 'operator', 'audit', '1798671028900222', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1798671028907052', '1798671028907052', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes) VALUES
('1798671000000000', 'succeeded', '1', '0', '0', '0', NULL, NULL);
