-- The tables for incoming rows, subscriptions and missed events. This step changes no other table, and blocks no writer.

-- Any program fires an event by inserting a row. A relay fires the row and deletes it, in one transaction.
-- No constraint checks the values, because a wrong value must not fail the producer's transaction.
CREATE TABLE IF NOT EXISTS waybill.incoming (
    id             bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, -- rows are fired in this order
    name           text        NOT NULL,
    payload        json        NOT NULL,
    version        integer,
    headers        json,        -- an object of strings
    dedupe_key     text,
    correlation_id text,
    occurred_at    timestamptz,
    -- Producers do not set the columns below.
    inserted_at    timestamptz NOT NULL DEFAULT now(),
    error          text,        -- why the row could not be fired
    retry_at       timestamptz  -- null unless the row has failed
) WITH (autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = false); -- a truncation would block producers
CREATE INDEX IF NOT EXISTS incoming_waiting ON waybill.incoming (id) WHERE retry_at IS NULL;
CREATE INDEX IF NOT EXISTS incoming_failed ON waybill.incoming (retry_at, id) WHERE retry_at IS NOT NULL;

-- One row for each receiver that subscribes. Fire keeps the rows in memory, and compares only the sum of the revisions.
CREATE TABLE IF NOT EXISTS waybill.subscription (
    receiver  text        NOT NULL,
    revision  integer     NOT NULL, -- a new random number after each change
    lane      text        NOT NULL,
    events    json        NOT NULL, -- names and patterns, each with the time since which a release lacks it
    since     timestamptz NOT NULL,
    served_at timestamptz NOT NULL,
    ended     boolean     NOT NULL, -- the row stays, because open transactions can still add notes
    PRIMARY KEY (receiver) INCLUDE (revision)
) WITH (fillfactor = 50);
-- Each Fire reads this table, so roles that get the grants of an earlier release need it too. It has only names.
GRANT SELECT ON waybill.subscription TO PUBLIC;

-- How far relays have checked the events for a receiver. It has a row for each name or pattern that it declares.
CREATE TABLE IF NOT EXISTS waybill.watch (
    receiver   text   NOT NULL,
    kind       text   NOT NULL, -- what the check looks for: missed or unordered
    event      text   NOT NULL,
    names      text   NOT NULL, -- a JSON array: the receiver's current and former names
    checked_id bigint NOT NULL, -- the events up to this id are checked
    PRIMARY KEY (receiver, kind, event)
) WITH (fillfactor = 50);

-- One row for each event that gave a receiver no delivery, or one without its key. It outlasts the event.
CREATE TABLE IF NOT EXISTS waybill.missed (
    receiver    text        NOT NULL,
    kind        text        NOT NULL,
    event_id    bigint      NOT NULL,
    event       text        NOT NULL,
    recorded_at timestamptz NOT NULL,
    confirmed   boolean     NOT NULL, -- false: a prune has found it, and the receiver can have been removed
    PRIMARY KEY (receiver, kind, event_id)
);
CREATE INDEX IF NOT EXISTS missed_unconfirmed ON waybill.missed (receiver) WHERE NOT confirmed;

-- Roles get the rights that match those they have, so programs with narrow grants keep working.
DO $$
DECLARE
    statement text; /**/
BEGIN
    FOR statement IN
        SELECT 'GRANT ' || needed || ' TO ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
          FROM (VALUES
               ('SELECT', 'waybill.delivery', 'SELECT ON waybill.incoming, waybill.watch, waybill.missed'),
               ('INSERT', 'waybill.delivery', 'INSERT ON waybill.incoming'),
               ('UPDATE', 'waybill.delivery', 'SELECT, UPDATE, DELETE ON waybill.incoming'),
               ('UPDATE', 'waybill.delivery', 'USAGE ON SEQUENCE waybill.incoming_id_seq, waybill.event_id_seq'),
               ('UPDATE', 'waybill.delivery', 'SELECT, INSERT, UPDATE, DELETE ON waybill.watch, waybill.missed'),
               ('UPDATE', 'waybill.delivery', 'INSERT, UPDATE ON waybill.subscription'),
               ('DELETE', 'waybill.event',    'SELECT ON waybill.watch'),
               ('DELETE', 'waybill.event',    'SELECT, INSERT ON waybill.missed')
               ) AS rule (had, had_on, needed)
          JOIN pg_class ON oid = had_on::regclass
          JOIN aclexplode(COALESCE(relacl, acldefault('r', relowner))) ON privilege_type = had
    LOOP
        EXECUTE statement; /**/
    END LOOP; /**/
END $$;

INSERT INTO waybill.version SELECT '5' EXCEPT SELECT version FROM waybill.version;
