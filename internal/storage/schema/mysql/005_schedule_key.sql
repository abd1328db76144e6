-- Tables for schedules with keys and for shared rates. This step changes no other table.
-- Each statement commits alone and is safe to repeat. The last one marks the step as complete.

-- One row for each key of a schedule. It has no payload, because the program's function builds the event.
-- An application writes here, so the key is the primary key: InnoDB would lock gaps for any other unique index.
CREATE TABLE IF NOT EXISTS waybill_schedule_key (
    schedule   VARBINARY(255) NOT NULL,
    `key`      VARBINARY(255) NOT NULL,
    spec       BLOB           NOT NULL,
    changed_at BIGINT, -- the spec has no times before this
    next_at    BIGINT, -- the first time that has not fired, which can belong to the previous spec
    try_at     BIGINT, -- next_at, or later after a failure
    fired_for  BIGINT, -- the latest time that has fired
    error      BLOB,   -- why next_at has not fired
    PRIMARY KEY (schedule, `key`),
    KEY by_try (schedule, try_at),
    KEY by_error (schedule, error(1))
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

-- The balance of a rate that several receivers share. Only a claim writes a row, under the lock of the name.
-- A missing row has the whole burst.
CREATE TABLE IF NOT EXISTS waybill_shared_rate (
    name    VARBINARY(255) NOT NULL,
    held_at BIGINT         NOT NULL, -- the key, as in flow_key, or the first instant of the year 5000 for all keys together
    free    DOUBLE         NOT NULL, -- runs that may start, negative while receivers have reserved later ones
    free_at BIGINT         NOT NULL,
    full_at BIGINT         NOT NULL, -- from then on, a prune can delete the row
    PRIMARY KEY (name, held_at)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC COMMENT = 'Waybill';

INSERT IGNORE INTO waybill_version VALUES (5);
