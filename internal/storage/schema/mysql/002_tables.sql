-- The tables, for MySQL and MariaDB. The namespace begins their names.
--
-- Text is bytes, because collations find "KEY" equal to "key", and the type JSON rounds numbers.
-- Times are microseconds since 1970 in UTC, so time zones and the options of drivers do not matter.
-- An application's transaction writes to no unique index and checks no foreign key, because InnoDB locks gaps for both.
-- Column session_id is the CONNECTION_ID() of the writer. It shows a transaction which uncommitted rows are its own.
-- There are no partial indexes, so generated columns select the rows that such an index would have.
--
-- Each statement commits alone and is safe to repeat. The last one marks the step as complete.

CREATE TABLE IF NOT EXISTS waybill_event (
    id             BIGINT         NOT NULL AUTO_INCREMENT PRIMARY KEY,
    uid            BINARY(36)     NOT NULL, -- a UUID for idempotency keys: unique in all databases
    name           VARBINARY(255) NOT NULL,
    version        INT            NOT NULL,
    payload        LONGBLOB,                -- JSON, or null once the Keep of the event is over
    headers        LONGBLOB,                -- a JSON object of strings
    recorded_at    BIGINT         NOT NULL,
    occurred_at    BIGINT,
    not_before     BIGINT,                  -- for the deliveries that a subscriber or a replay adds later
    dedupe_key     VARBINARY(255),          -- unique, by the locks in waybill_key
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

-- This table has only what is owed, so its size does not depend on the history.
-- What take and extend change (claimed_by, claimed_at, taken_at, starts, lease_expires_at) is in no index.
CREATE TABLE IF NOT EXISTS waybill_delivery (
    id               BIGINT          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    event_id         BIGINT          NOT NULL,
    receiver         VARBINARY(300)  NOT NULL,
    target           LONGBLOB        NOT NULL,
    status           VARBINARY(7)    NOT NULL DEFAULT 'pending', -- or claimed
    attempts         INT             NOT NULL DEFAULT 0,
    starts           INT             NOT NULL DEFAULT 0, -- starts - attempts: runs that ended without an outcome
    max_attempts     INT             NOT NULL,
    available_at     BIGINT          NOT NULL, -- claims take the oldest first
    due_at           BIGINT          NOT NULL,
    deferred_at      BIGINT,                   -- the first of the deferrals in a row
    claimed_by       VARBINARY(2048) NOT NULL DEFAULT X'',
    claimed_at       BIGINT,                   -- never repeats on a row, and is never set back to null
    lease_expires_at BIGINT,                   -- null while the row is pending
    enqueued_at      BIGINT,                   -- when a relay claimed it for the queue, or null after a release
    taken_at         BIGINT,                   -- null while a claimed row waits in the queue
    cancelled_at     BIGINT,                   -- when an operator asked to cancel the run
    last_error       VARBINARY(2048) NOT NULL DEFAULT X'',
    unique_key_1     VARBINARY(255),           -- unique while owed, by the locks in waybill_key
    unique_key_2     VARBINARY(255),
    session_id       BIGINT UNSIGNED,
    retrying         BOOL AS (status = _binary'pending' AND LENGTH(last_error) > 0) STORED,
    KEY by_due (status, receiver, available_at),
    KEY by_event (event_id),
    KEY by_retry (retrying, receiver, available_at),
    KEY by_unique_key_1 (unique_key_1),
    KEY by_unique_key_2 (unique_key_2)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each attempt that has ended. The last of them settles the delivery.
-- An event and its history are deleted together, so a replay always sees what ran.
CREATE TABLE IF NOT EXISTS waybill_history (
    id           BIGINT          NOT NULL AUTO_INCREMENT PRIMARY KEY,
    delivery_id  BIGINT          NOT NULL,
    event_id     BIGINT          NOT NULL,
    receiver     VARBINARY(300)  NOT NULL,
    target       LONGBLOB        NOT NULL,
    outcome      VARBINARY(9)    NOT NULL, -- retry, deferred, succeeded, failed or cancelled
    attempts     INT             NOT NULL,
    starts       INT             NOT NULL,
    max_attempts INT             NOT NULL,
    due_at       BIGINT          NOT NULL,
    claimed_by   VARBINARY(2048) NOT NULL,
    claimed_at   BIGINT,
    enqueued_at  BIGINT,
    taken_at     BIGINT,
    ended_at     BIGINT          NOT NULL,
    answer       VARBINARY(2048) NOT NULL DEFAULT X'', -- what a destination said, as in "200 OK"
    error        VARBINARY(2048) NOT NULL DEFAULT X'',
    unique_key_1 VARBINARY(255),           -- a retry takes it again
    unique_key_2 VARBINARY(255),
    retried_at   BIGINT,                   -- when an operator retried the delivery, or cancelled a failed one
    session_id   BIGINT UNSIGNED,
    is_failed    BOOL AS (outcome = _binary'failed' AND retried_at IS NULL) STORED,
    KEY by_delivery (delivery_id),
    KEY by_event (event_id),
    KEY by_failure (is_failed, delivery_id, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- A transaction locks the row of each dedupe key, unique key and ordered key that it fires.
-- The rows hold no state. Relays delete old ones, and the next call creates them again.
CREATE TABLE IF NOT EXISTS waybill_key (
    id         BIGINT     NOT NULL AUTO_INCREMENT PRIMARY KEY,
    digest     BINARY(16) NOT NULL,
    created_at BIGINT     NOT NULL,
    UNIQUE KEY by_digest (digest)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- What happened in each minute, so that the status and the dashboard never count the history.
CREATE TABLE IF NOT EXISTS waybill_tally (
    minute    BIGINT         NOT NULL,
    receiver  VARBINARY(300) NOT NULL, -- empty: the whole database, with bytes only
    succeeded BIGINT         NOT NULL DEFAULT 0,
    failed    BIGINT         NOT NULL DEFAULT 0,
    retried   BIGINT         NOT NULL DEFAULT 0,
    expired   BIGINT         NOT NULL DEFAULT 0, -- messages that came after their lease had expired in the queue
    owed      BIGINT,                  -- deliveries in this minute, or null if no relay has counted them
    bytes     BIGINT,                  -- the size of the tables
    PRIMARY KEY (minute, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The newest row of waybill_tally with a success, for each receiver. A prune keeps that row.
CREATE TABLE IF NOT EXISTS waybill_last_success (
    receiver VARBINARY(300) NOT NULL PRIMARY KEY,
    minute   BIGINT         NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each relay and worker, written every 10 s. A row that was not written for a day is deleted.
CREATE TABLE IF NOT EXISTS waybill_process (
    id         VARBINARY(2048) NOT NULL PRIMARY KEY, -- as claimed_by shows it
    kind       VARBINARY(6)    NOT NULL, -- relay or worker
    version    BLOB            NOT NULL,
    started_at BIGINT          NOT NULL,
    seen_at    BIGINT          NOT NULL,
    lanes      LONGBLOB        NOT NULL, -- a JSON array, as receivers is
    receivers  LONGBLOB        NOT NULL,
    slots      BIGINT          NOT NULL DEFAULT 0,
    running    BIGINT          NOT NULL DEFAULT 0,
    digest     LONGBLOB        NOT NULL, -- of the declared receivers and their options
    queue      LONGBLOB                  -- JSON: what the process reports
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- An empty receiver pauses the whole lane.
CREATE TABLE IF NOT EXISTS waybill_pause (
    lane      VARBINARY(300)  NOT NULL,
    receiver  VARBINARY(300)  NOT NULL,
    until     BIGINT,
    paused_by VARBINARY(2048) NOT NULL,
    reason    VARBINARY(2048) NOT NULL,
    since     BIGINT          NOT NULL,
    cause     LONGBLOB        NOT NULL, -- why a worker did it, or empty for an operator
    PRIMARY KEY (lane, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The proof that a prune has deleted the event of an Asynq task. An Outbox deletes the archived copy of the task in
-- Redis, and then the row.
CREATE TABLE IF NOT EXISTS waybill_pruned_task (
    queue     VARBINARY(255) NOT NULL,
    event_uid BINARY(36)     NOT NULL, -- the copy must have the same, because the id of a task can be used again
    task_id   LONGBLOB       NOT NULL,
    pruned_at BIGINT         NOT NULL,
    PRIMARY KEY (queue, event_uid),
    KEY by_age (pruned_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The next ten tables are reserved for features that MySQL lacks in the release that added this step.

-- The declared rules of order and limits, and the limits that operators have set.
-- A delivery that waits for the turn of its key is held. Its available_at is a time after the year 5000 that stands for
-- the key, so index by_due has the rows of each key in their order. Column held_at is that time.
CREATE TABLE IF NOT EXISTS waybill_flow (
    receiver   VARBINARY(300) NOT NULL,
    held_at    BIGINT         NOT NULL, -- of the key, or else the first instant of the year 5000
    scope      VARBINARY(16)  NOT NULL, -- declared, receiver, each_key or key
    rules      LONGBLOB       NOT NULL, -- JSON
    changed_at BIGINT         NOT NULL,
    seen_at    BIGINT         NOT NULL, -- when a relay last declared the same
    PRIMARY KEY (receiver, held_at, scope)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each key with deliveries. Only a claim writes it.
CREATE TABLE IF NOT EXISTS waybill_flow_key (
    receiver   VARBINARY(300) NOT NULL,
    held_at    BIGINT         NOT NULL, -- the first instant of the year 5000: the row of the whole receiver
    written_at BIGINT         NOT NULL,
    turn_at    BIGINT         NOT NULL,
    waits      VARBINARY(32)  NOT NULL,
    state      LONGBLOB       NOT NULL, -- JSON
    PRIMARY KEY (receiver, held_at),
    KEY by_turn (receiver, turn_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- A turn request makes the next claim look at a key. All programs insert these rows, and only a claim deletes them.
CREATE TABLE IF NOT EXISTS waybill_flow_note (
    id       BIGINT         NOT NULL AUTO_INCREMENT PRIMARY KEY,
    receiver VARBINARY(300) NOT NULL,
    held_at  BIGINT         NOT NULL,
    noted_at BIGINT         NOT NULL,
    first_id BIGINT, -- new held rows have at least this id
    until    BIGINT, -- a run has deferred the key
    KEY by_time (receiver, noted_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each schedule. The transaction that fires a time also advances fired_for.
CREATE TABLE IF NOT EXISTS waybill_schedule (
    name           VARBINARY(255) NOT NULL PRIMARY KEY,
    version        BIGINT         NOT NULL, -- counts the writes, and a write must match it
    fired_for      BIGINT,
    spec           BLOB           NOT NULL, -- of the process that started last
    next_at        BIGINT         NOT NULL, -- its first time that has not fired
    former_spec    BLOB           NOT NULL, -- two releases can alternate
    former_next_at BIGINT
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- Any program fires an event by inserting a row. A relay fires the row and deletes it, in one transaction.
-- These columns are text, so that the server converts them from the character set of the producer.
CREATE TABLE IF NOT EXISTS waybill_incoming (
    id             BIGINT   NOT NULL AUTO_INCREMENT PRIMARY KEY, -- rows are fired in this order
    name           LONGTEXT NOT NULL,
    payload        LONGTEXT NOT NULL, -- JSON
    version        BIGINT,
    headers        LONGTEXT,          -- a JSON object of strings
    dedupe_key     LONGTEXT,
    correlation_id LONGTEXT,
    occurred_at    TEXT,              -- ISO 8601 (UTC unless it has an offset), or seconds since 1970
    due_at         TEXT,              -- a time like occurred_at
    -- Producers do not set the columns below.
    inserted_at    BIGINT DEFAULT (TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))),
    error          BLOB,              -- why the row could not be fired
    retry_at       BIGINT,            -- null unless the row has failed
    KEY by_retry (retry_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC CHARACTER SET utf8mb4 COLLATE utf8mb4_bin COMMENT = 'Waybill';

-- One row for each receiver that subscribes. Fire keeps the rows in memory, and compares only the sum of the revisions.
CREATE TABLE IF NOT EXISTS waybill_subscription (
    receiver  VARBINARY(300) NOT NULL PRIMARY KEY,
    revision  BIGINT         NOT NULL, -- a new random number after each change
    lane      VARBINARY(300) NOT NULL,
    events    LONGBLOB       NOT NULL, -- JSON: names and patterns, each with the time since which a release lacks it
    since     BIGINT         NOT NULL,
    served_at BIGINT         NOT NULL,
    ended     BOOL           NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- How far relays have checked the events for a receiver. It has a row for each name or pattern that it declares.
CREATE TABLE IF NOT EXISTS waybill_watch (
    receiver   VARBINARY(300) NOT NULL,
    kind       VARBINARY(16)  NOT NULL, -- what the check looks for: missed or unordered
    event      VARBINARY(255) NOT NULL,
    names      LONGBLOB       NOT NULL, -- a JSON array: the current and former names of the receiver
    checked_id BIGINT         NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each event that gave a receiver no delivery, or one without its key. It outlasts the event.
CREATE TABLE IF NOT EXISTS waybill_missed (
    receiver    VARBINARY(300) NOT NULL,
    kind        VARBINARY(16)  NOT NULL,
    event_id    BIGINT         NOT NULL,
    event       VARBINARY(255) NOT NULL,
    recorded_at BIGINT         NOT NULL,
    confirmed   BOOL           NOT NULL, -- false: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id),
    KEY by_confirmation (confirmed, receiver)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- A group of events, and the event that follows when none of their deliveries is owed.
CREATE TABLE IF NOT EXISTS waybill_batch (
    id           BIGINT   NOT NULL AUTO_INCREMENT PRIMARY KEY,
    name         BLOB     NOT NULL,
    next_event   LONGBLOB, -- JSON: the event that follows, with its planned deliveries, or null once the batch has ended
    options      LONGBLOB, -- JSON: what the program has chosen
    state        LONGBLOB, -- JSON: what relays keep between two looks, such as an error
    members      BIGINT   NOT NULL DEFAULT 0, -- this and the next three are set at the end
    succeeded    BIGINT   NOT NULL DEFAULT 0,
    failed       BIGINT   NOT NULL DEFAULT 0,
    cancelled    BIGINT   NOT NULL DEFAULT 0,
    created_at   BIGINT   NOT NULL,
    cancelled_at BIGINT,
    ended_at     BIGINT,   -- null while the batch is open
    fired_id     BIGINT,   -- the event that has followed
    session_id   BIGINT UNSIGNED,
    KEY by_end (ended_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- One row for each event of an open batch. An event that is added twice can have two, because an application writes here.
CREATE TABLE IF NOT EXISTS waybill_batch_member (
    id         BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    batch_id   BIGINT NOT NULL,
    event_id   BIGINT NOT NULL,
    session_id BIGINT UNSIGNED,
    KEY by_batch (batch_id, event_id),
    KEY by_event (event_id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- Programs work only with tables that list their version.
CREATE TABLE IF NOT EXISTS waybill_version (
    version INT NOT NULL PRIMARY KEY
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

INSERT IGNORE INTO waybill_version VALUES (2);
