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
INSERT INTO waybill_delivery (id, event_id, receiver, target, status, attempts, starts, max_attempts, available_at, due_at, deferred_at, claimed_by, claimed_at, lease_expires_at, enqueued_at, taken_at, cancelled_at, last_error, unique_key_1, unique_key_2, session_id) VALUES
('1', '1', 'paused', '', 'pending', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1077'),
('2', '1', 'scheduled', '', 'pending', '0', '0', '20', '4952174472604657', '4952174472604657', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1077'),
('3', '1', 'targets', X'4dc3bc6c6c6572', 'pending', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'a', 'b', '1077'),
('4', '1', 'targets', X'6f276e65696c', 'pending', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1077'),
('5', '1', 'pending', '', 'pending', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1077'),
('6', '1', 'queued', '', 'claimed', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, 'relay', '1798574472606498', '1798574473606498', '1798574472606498', NULL, NULL, '', NULL, NULL, '1076'),
('7', '1', 'running', '', 'claimed', '0', '1', '20', '1798574472604657', '1798574472604657', NULL, 'worker', '1798574472608443', '1798574473608443', '1798574472607363', '1798574472608443', NULL, '', NULL, NULL, '1076'),
('8', '1', 'released', '', 'pending', '0', '0', '20', '1798574472604657', '1798574472604657', NULL, 'relay', '1798574472609780', NULL, NULL, NULL, NULL, '', NULL, NULL, '1076'),
('9', '1', 'delayed', '', 'pending', '0', '0', '20', '4952174472612160', '1798574472604657', NULL, 'relay', '1798574472611191', NULL, NULL, NULL, NULL, '', NULL, NULL, '1076'),
('10', '1', 'retrying', '', 'pending', '1', '1', '20', '1798574472614154', '1798574472604657', NULL, 'worker', '1798574472613687', NULL, '1798574472612725', '1798574472613687', NULL, 'timeout', NULL, NULL, '1076'),
('11', '1', 'backoff', '', 'pending', '1', '1', '20', '4952174472616572', '1798574472604657', NULL, 'worker', '1798574472616047', NULL, '1798574472615039', '1798574472616047', NULL, '503', NULL, NULL, '1076'),
('12', '1', 'deferred', '', 'pending', '0', '0', '20', '1798574472618955', '1798574472604657', '1798574472618955', 'worker', '1798574472618442', NULL, '1798574472617529', '1798574472618442', NULL, '429', NULL, NULL, '1076'),
('18', '5', 'waybill.asynq.default', 'mail:send', 'pending', '0', '0', '4', '1798574472676586', '1798574472676586', NULL, '', NULL, NULL, NULL, NULL, NULL, '', 'asynq:0021452f9e530a91ddca8ebc9964597da004084918ac64e34b058a3c816fef63', NULL, '1083'),
('19', '6', 'waybill.rabbitmq', '', 'pending', '0', '0', '60', '1798574472677298', '1798574472677298', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1083'),
('20', '7', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798574472688518', '1798574472688518', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1086'),
('21', '8', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798574472690572', '1798574472690572', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1086'),
('22', '9', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798574472692544', '1798574472692544', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1086'),
('23', '10', 'odd', X'5c27f09f9880', 'pending', '0', '0', '20', '1798574472694462', '1798574472694462', NULL, '', NULL, NULL, NULL, NULL, NULL, '', NULL, NULL, '1086');
ALTER TABLE waybill_delivery AUTO_INCREMENT = 24;
INSERT INTO waybill_event (id, uid, name, version, payload, headers, recorded_at, occurred_at, not_before, dedupe_key, correlation_id, causation_id, suppressed, keep_seconds, session_id) VALUES
('1', '839dc055-1a44-4b7c-b0cf-a95ff90c974c', 'order', '2', '{"ID":1}', X'7b2274656e616e74223a22c3bc227d', '1798574472604309', '1000000000123456', NULL, 'order-1', 'checkout', NULL, NULL, '3600', '1077'),
('2', '72162ffa-fc6c-429c-bd97-3edf8adb31ad', 'order', '2', '{"ID":1}', NULL, '1798574472605541', NULL, NULL, NULL, '72162ffa-fc6c-429c-bd97-3edf8adb31ad', NULL, 'import', NULL, '1077'),
('3', '995307ab-7de8-4e0e-ab95-08f65168937f', 'note', '1', X'7b202262223a312e35302c202261223a225c753030303020c3a922207d', NULL, '1798574472609099', NULL, NULL, NULL, 'checkout', '1', NULL, NULL, '1077'),
('5', '115f3c9e-5027-4398-ba71-c3089b49136d', 'waybill.asynq.default', '1', '"AP8gbm8gSlNPTg=="', X'7b2274656e616e74223a22c3bc222c2277617962696c6c2d6173796e71223a227b5c2269645c223a5c227461736b2d315c222c5c22747970655c223a5c226d61696c3a73656e645c222c5c226d61785f72657472795c223a332c5c2274696d656f75745c223a313830303030303030303030302c5c2269645f6b65795c223a5c226173796e713a303032313435326639653533306139316464636138656263393936343539376461303034303834393138616336346533346230353861336338313666656636335c222c5c22656e636f64696e675c223a5c226261736536345c227d227d', '1798574472676365', NULL, NULL, 'asynq:08861574740880364223017985744726731244729583', '115f3c9e-5027-4398-ba71-c3089b49136d', NULL, NULL, NULL, '1083'),
('6', 'fbf61748-d731-4c0a-af95-95756267b637', 'waybill.rabbitmq', '1', '"AP8gbm8gSlNPTg=="', X'7b22626f6479223a22626173653634222c2268656164657273223a227b5c2273686f705c223a5b5c22696e7433325c222c375d7d222c226b6579223a226f7264657273222c226d616e6461746f7279223a2274727565222c226d6573736167655f6964223a226f726465722d31227d', '1798574472677085', NULL, NULL, NULL, 'fbf61748-d731-4c0a-af95-95756267b637', NULL, NULL, NULL, '1083'),
('7', '45bc56c0-ef24-4b3e-93b9-076c491a63b5', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798574472688265', NULL, NULL, 'key', '45bc56c0-ef24-4b3e-93b9-076c491a63b5', NULL, NULL, NULL, '1086'),
('8', '44b9c033-d6dc-40ef-bbff-6b9139711467', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798574472690334', NULL, NULL, 'KEY', '44b9c033-d6dc-40ef-bbff-6b9139711467', NULL, NULL, NULL, '1086'),
('9', 'a0838aaa-c84c-4c32-98c6-8dec604887db', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798574472692358', NULL, NULL, 'kEy', 'a0838aaa-c84c-4c32-98c6-8dec604887db', NULL, NULL, NULL, '1086'),
('10', '4b08a276-c4c0-4854-afa7-05c58ba7e20e', 'odd', '1', X'7b226e223a2031323334353637383930313233343536373839302e31302c202273223a225c5c2027205c753030303020f09f9880227d', NULL, '1798574472694243', NULL, NULL, X'6bc3a979', '4b08a276-c4c0-4854-afa7-05c58ba7e20e', NULL, NULL, NULL, '1086');
ALTER TABLE waybill_event AUTO_INCREMENT = 11;
INSERT INTO waybill_history (id, delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts, due_at, claimed_by, claimed_at, enqueued_at, taken_at, ended_at, answer, error, unique_key_1, unique_key_2, retried_at, session_id) VALUES
('1', '10', '1', 'retrying', '', 'retry', '1', '1', '20', '1798574472604657', 'worker', '1798574472613687', '1798574472612725', '1798574472613687', '1798574472614154', '5e61191d-0881-58e2-98be-def7f82f6185', 'timeout', NULL, NULL, NULL, '1076'),
('2', '11', '1', 'backoff', '', 'retry', '1', '1', '20', '1798574472604657', 'worker', '1798574472616047', '1798574472615039', '1798574472616047', '1798574472616572', '63d938fe-e2da-5d78-abd9-07051ddc3390', '503', NULL, NULL, NULL, '1076'),
('3', '12', '1', 'deferred', '', 'deferred', '0', '0', '20', '1798574472604657', 'worker', '1798574472618442', '1798574472617529', '1798574472618442', '1798574472618955', '45634a12-9296-51ad-8d68-8fe3caa40b9b', '429', NULL, NULL, NULL, '1076'),
('4', '14', '1', 'failed', '', 'retry', '1', '1', '20', '1798574472604657', 'worker', '1798574472620637', '1798574472619835', '1798574472620637', '1798574472621081', 'c0ee5737-61e9-5456-aafb-b36a73dd50b5', 'timeout', NULL, NULL, NULL, '1076'),
('5', '14', '1', 'failed', '', 'failed', '2', '2', '20', '1798574472604657', 'worker', '1798574472622904', '1798574472622076', '1798574472622904', '1798574472623338', 'c0ee5737-61e9-5456-aafb-b36a73dd50b5', 'no such customer', NULL, NULL, NULL, '1076'),
('6', '13', '1', 'succeeded', '', 'succeeded', '1', '1', '20', '1798574472604657', 'worker', '1798574472624934', '1798574472624149', '1798574472624934', '1798574472625438', '10c092e9-07f8-5b29-bf53-1ab42d5b8259', '', NULL, NULL, NULL, '1076'),
('7', '15', '1', 'cancelled', '', 'cancelled', '0', '0', '20', '1798574472604657', '', NULL, NULL, NULL, '1798574472626794', '', '', NULL, NULL, NULL, '1076'),
('8', '16', '1', 'withdrawn', '', 'cancelled', '0', '0', '20', '1798574472604657', '', NULL, NULL, NULL, '1798574472628206', '', '', NULL, NULL, NULL, '1076');
ALTER TABLE waybill_history AUTO_INCREMENT = 10;
INSERT INTO waybill_key (id, digest, created_at) VALUES
('1', X'7be8f166204fff3571e09e8b0bafce6f', '1798574472602024'),
('2', X'2735d0823be7adb42e16154988b6d1cc', '1798574472602827'),
('3', X'f640f68c730fd2bb4405cf06898d5e13', '1798574472602827'),
('4', X'c3fd1e1551bc9ffca34bae17621229d8', '1798574472644948'),
('5', X'df7af3f78bc2bf38148c112beb08d87d', '1798574472675474'),
('6', X'2abc9a21f74bc73c863182f4c642755f', '1798574472687364'),
('7', X'30eafee24c76c7c59150c388cabd1c98', '1798574472689551'),
('8', X'474810133930082e4b7de20814ba5d0d', '1798574472691553'),
('9', X'aabd8e5797c5b2ee54afcbcbd4563f93', '1798574472693428');
ALTER TABLE waybill_key AUTO_INCREMENT = 10;
INSERT INTO waybill_last_success (receiver, minute) VALUES
('succeeded', '1798574460000000');
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES
('mail', 'paused', NULL, 'operator', 'maintenance', '1798574472629051', ''),
('reports', '', '4952174472629743', 'operator', 'audit', '1798574472629743', '');
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue) VALUES
('worker', 'worker', '', '1798574472631822', '1798574472631822', '["default"]', '["running"]', '0', '0', '', 'null');
INSERT INTO waybill_pruned_task (queue, event_uid, task_id, pruned_at) VALUES
('default', '2fd24677-0683-4000-8a69-1c70317e84c2', X'7461736b2dc3bc', '1798574472662807');
INSERT INTO waybill_tally (minute, receiver, succeeded, failed, retried, expired, owed, bytes) VALUES
('1798574460000000', 'succeeded', '1', '0', '0', '0', NULL, NULL);
